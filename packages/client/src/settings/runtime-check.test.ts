import { expect, onTestFinished, test, vi } from 'vitest';
import { resolveOptions } from './options.ts';

const options = { kafka: { brokers: ['127.0.0.1:9092'] } };

test('a Node that lacks a built-in is refused, with the version to install', () => {
  const builtIn = Promise.try;
  Object.assign(Promise, { try: undefined });
  try {
    expect(() => resolveOptions(options)).toThrow(`sendonce needs Node 26 or newer, and this is ${process.version}.`);
  } finally {
    Object.assign(Promise, { try: builtIn });
  }
});

test('a runtime that only reports an older Node is accepted', () => {
  const versions = vi.spyOn(process, 'versions', 'get').mockReturnValue({ ...process.versions, node: '22.6.0' });
  onTestFinished(() => versions.mockRestore());
  expect(() => resolveOptions(options)).not.toThrow();
});
