import { blockageIn } from '@sendonce/consumer/operations';
import { expect, test } from 'vitest';
import { blockageRemedy, blockageText } from './blockage-text.ts';

test.each([
  ['sendonce blocked 7 1767225600000 waiting 1767254400000', 'waiting until 2026-01-01T08:00:00.000Z'],
  ['sendonce blocked 7 1767225600000 waiting soon', 'waiting until later'],
  ['sendonce blocked 7 1767225600000 waiting', 'waiting until later'],
])('the commit metadata "%s" reads as %s', (metadata, text) => {
  expect(blockageText(blockageIn(metadata)!)).toBe(text);
});

test('the remedy for a partition that waits for a provider says how other events can go on', () => {
  expect(blockageRemedy({ cause: 'error', code: 'CALL_WAITING' })).toContain('maxWaitMs: 0');
});
