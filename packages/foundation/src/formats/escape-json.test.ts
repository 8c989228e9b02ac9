import { expect, test } from 'vitest';
import { escapeJson } from './escape-json.ts';

const json = JSON.stringify('a\0\x7fé😀');

test('each code unit outside printable ASCII is escaped in lower case, as stored headers have it', () => {
  expect(escapeJson(json)).toBe(String.raw`"a\u0000\u007f\u00e9\ud83d\ude00"`);
});

test('a pattern chooses the characters, and may match both halves of a surrogate pair', () => {
  expect(escapeJson(json, /😀/gu)).toBe('"a\\u0000\x7fé\\ud83d\\ude00"');
});
