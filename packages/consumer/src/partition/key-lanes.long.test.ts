import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { headersOf } from '../model/message.ts';
import { KeyLanes } from './key-lanes.ts';

setFlagsFromString('--expose-gc');
const gc: () => void = runInNewContext('gc');

function usedBytes(): number {
  gc();
  gc();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

it.each([
  [30, 0],
  [30, 1],
  [30, 20],
  [2_000, 3],
])('H7: waiting messages of %i bytes with %i headers take no more memory than is counted', (size, headerCount) => {
  const batch = Buffer.alloc(1_000_000, 'a');
  const before = usedBytes();
  const lanes = new KeyLanes(0, null);
  for (let offset = 0n; lanes.heldBytes < 32 * 2 ** 20; offset++) {
    const headers = headersOf(
      Array.from({ length: headerCount }, () => [batch.toString('utf8', 0, 15), batch.subarray(0, 20)] as const),
    );
    const fields = { key: batch.subarray(0, 8), value: batch.subarray(0, size), headers };
    const lane = lanes.add({
      topic: 'payments',
      partition: 0,
      offset,
      leaderEpoch: 0,
      timestamp: Date.now(),
      ...fields,
    });
    if (lane !== null) lanes.hold(lane, 'DECLINED');
  }
  const share = (usedBytes() - before) / lanes.heldBytes;
  expect(share).toBeLessThan(1);
  expect(share).toBeGreaterThan(0.5);
});
