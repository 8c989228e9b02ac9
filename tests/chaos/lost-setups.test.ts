import { apiKeys } from '@sendonce/test-services';
import { expect, test } from 'vitest';
import { LostSetups } from './lost-setups.ts';

test.each([
  ['lose-request', 'apiVersions', 1, 25_000],
  ['lose-reply', 'metadata', 2, 25_000],
  ['lose-reply', 'metadata', 3, 0],
  ['lose-reply', 'apiVersions', 2, 0],
  ['lose-reply', 'produce', 2, 0],
  ['reset-in-reply', 'apiVersions', 1, 0],
] as const)('five seconds after %s of %s as request %d, recovery is excused for %d ms', (kind, api, nth, excusedMs) => {
  const setups = new LostSetups();
  setups.noteFault(kind, apiKeys[api], nth, 1_000);
  expect(setups.waitLeftMs(6_000)).toBe(excusedMs);
  expect(setups.waitLeftMs(31_000)).toBe(0);
});
