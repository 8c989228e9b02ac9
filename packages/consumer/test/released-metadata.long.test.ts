import { join } from 'node:path';
import { checkOutRelease } from '@sendonce/test-services/releases';
import { afterAll, expect, test } from 'vitest';
import { crashesIn, heldKeysIn, keyHashOf } from '../src/partition/commit-metadata.ts';

const { tree, remove } = checkOutRelease('8577f06d');
afterAll(remove);
const load = (name: string) => import(join(tree, `packages/consumer/src/partition/${name}.ts`));
const released = { ...(await load('held-keys')), ...(await load('metadata-extension')) };

const keys = Array.from({ length: 120 }, (_, index) => ({
  hash: keyHashOf(index === 7 ? null : Buffer.from(String(index))),
  offset: 10 + index,
  code: [null, 'Error', 'A', 'B', 'C', 'D', 'CALL_WAITING'][index % 7] ?? null,
}));
const held = { readTo: 900, leaderEpoch: 3, commitCount: { series: 2 ** 40, count: 77 }, keys };
const crashes = { starts: 3, byOffset: new Map([[15, 2]]) };

test('the held keys and crash counts that 8577f06d has committed open whole', () => {
  const withSixCodes = { ...held, keys: [...keys, { hash: 5, offset: 200, code: 'SIXTH' }] };
  const sections = { heldKeys: released.encodeHeldKeys(withSixCodes, 10), crashes: [3, 5, 2] };
  const metadata = released.withExtension('', 10, sections);
  expect([heldKeysIn(metadata, 10), crashesIn(metadata, 10)]).toEqual([withSixCodes, crashes]);
});
