import { expect, test, vi } from 'vitest';
import type { Observer } from '../observe/observer.ts';
import { roundingCheck } from './rounding-check.ts';

function warningsFor(value: Buffer, decodedValue: unknown): unknown[] {
  const warn = vi.fn();
  roundingCheck({ warn } as unknown as Observer)([{ topic: 'orders', value, decodedValue } as never]);
  return warn.mock.calls.map(([, code]) => code);
}

const encodings = {
  'UTF-8': (text: string) => Buffer.from(text),
  'UTF-16LE': (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'UTF-16BE': (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
};

test.for(Object.entries(encodings))(
  'a rounded number of 16 digits causes a warning wherever it is in a %s value',
  ([, encode]) => {
    for (const number of ['9007199254740993', '90071992.547409931'])
      for (let indent = 0; indent < 34; indent++)
        for (const text of [`${' '.repeat(indent)}${number}`, `[${'1'.repeat(1 + (indent % 15))},${number}]`])
          expect(warningsFor(encode(text), JSON.parse(text)), text).toEqual(['SENDONCE_NUMBER_ROUNDED']);
  },
);
