import { expect, test } from 'vitest';
import { inOneLine } from './in-one-line.ts';

test('a text of others stays in its line, shows what is not seen, and has an end', () => {
  expect(inOneLine('no\n12:00 paid\u001b[2K', 100)).toBe('no\\u{a}12:00 paid\\u{1b}[2K');
  expect(inOneLine('x'.repeat(30_000), 3)).toBe('xxx… (30000 characters)');
});
