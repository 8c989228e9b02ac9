import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { excuses } from './excuses.ts';

it.each(excuses)('$page tells users of $allows', ({ page, quote }) => {
  const text = readFileSync(join(import.meta.dirname, '../../../../docs', page), 'utf8').replaceAll(/\s+/g, ' ');
  expect(text.includes(quote), `${page} should say: ${quote}`).toBe(true);
});
