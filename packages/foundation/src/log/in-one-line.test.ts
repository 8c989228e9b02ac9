import { expect, test } from 'vitest';
import { inOneLine } from './in-one-line.ts';

test('untrusted text stays on one line, has invisible characters escaped, and is truncated', () => {
  expect(inOneLine('no\n12:00 paid\u001b[2K', 100)).toBe('no\\u{a}12:00 paid\\u{1b}[2K');
  expect(inOneLine('x'.repeat(30_000), 3)).toBe('xxx… (30000 characters)');
});
