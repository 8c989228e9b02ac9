import { expect, test } from 'vitest';
import { documentDigest } from './fingerprint.ts';
import { normalizedBytes } from './json-bytes.ts';

const normalized = (text: string): string | null => normalizedBytes(Buffer.from(text))?.toString() ?? null;

test.each([
  ['removes whitespace', '[ 1,\t{ } ,\r\n[ ], " " ]\n', '[1,{},[]," "]'],
  ['sorts nested members', '{"b":[{"d":true,"c":null}],"a":false}', '{"a":false,"b":[{"c":null,"d":true}]}'],
  ['keeps equal names in order', '{"b":0,"a":2,"a":1}', '{"a":2,"a":1,"b":0}'],
  ['sorts names with their quotes', '{"a":1,"a b":2}', '{"a b":2,"a":1}'],
  ['sorts names as UTF-16', '{"\uffff":1,"😀":2,"\ud7ff":3}', '{"\ud7ff":3,"😀":2,"\uffff":1}'],
  ['rewrites escapes before sorting', '{"\\u0062":"\\/","a":"\\u000a"}', '{"a":"\\n","b":"/"}'],
  ['keeps numbers as written', '[-0,1.0,1E+400,9007199254740993]', '[-0,1.0,1E+400,9007199254740993]'],
])('the fast path %s', (_, text, expected) => {
  expect(normalized(text)).toBe(expected);
  expect(documentDigest(Buffer.from(text))).toBe(documentDigest(expected));
});

const malformed = [
  '[01]',
  '[1.]',
  '[-]',
  '[1e]',
  '[1,]',
  '[nul]',
  '{"a"}',
  '{"a":1,}',
  '["\n"]',
  '["\\x"]',
  '{}\0',
  '{}{}',
];
test.each(malformed)('%j has no JSON digest', (text) => {
  expect(documentDigest(Buffer.from(text))).toBeNull();
});

test('a value that is not UTF-8 has no JSON digest', () => {
  expect(documentDigest(Buffer.from('["é"]', 'latin1'))).toBeNull();
});

test('the bytes of an earlier value never complete a truncated one', () => {
  const text = '{"a":["plain text","a\\"b",12.5,true]}';
  for (let length = 0; length < text.length; length++) {
    expect(normalized(text)).toBe(text);
    expect(normalized(text.slice(0, length))).toBeNull();
  }
});

test.each<[number, string, (size: number) => string]>([
  [1_048_576, 'bytes', (size) => `{"b":"${'x'.repeat(size - 14)}","a":1}`],
  [16, 'levels', (size) => `${'{"b":1,"a":'.repeat(size)}1${'}'.repeat(size)}`],
  [128, 'members', (size) => `{${Array.from({ length: size }, (_, at) => `"${size - at}":{"b":1,"a":2}`)}}`],
])('bytes and text have the same digest on both sides of the limit of %i %s', (limit, _, documentOf) => {
  const texts = [documentOf(limit), documentOf(limit + 1)];
  expect(texts.map((text) => normalized(text) !== null)).toEqual([true, false]);
  for (const text of texts) expect(documentDigest(Buffer.from(text))).toBe(documentDigest(text));
});
