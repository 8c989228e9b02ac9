import { expect, test } from 'vitest';
import { keyFilterOf, printedKey } from './printed-key.ts';

const keys = ['order-1', 'a\nb', 'ü'.repeat(100), '0x61', Buffer.of(0xff, 0), Buffer.alloc(64, 0xfe)].map((key) =>
  Buffer.from(key),
);

test.for(keys.map((key) => [printedKey(key), key] as const))('%s selects its key and no other', ([text, key]) => {
  const { matches } = keyFilterOf(text, true);
  expect([...keys, Buffer.from('a'), null].filter(matches)).toEqual([key]);
});

test('keys that are printed alike are all listed, but not changed', () => {
  const alike = ['a', 'b'].map((end) => Buffer.from('k'.repeat(70) + end));
  const text = printedKey(alike[0]!);
  expect(alike.filter(keyFilterOf(text, false).matches)).toEqual(alike);
  expect(() => alike.filter(keyFilterOf(text, true).matches)).toThrow('several keys');
  expect(alike.filter(keyFilterOf(String(alike[1]), true).matches)).toEqual([alike[1]]);
});
