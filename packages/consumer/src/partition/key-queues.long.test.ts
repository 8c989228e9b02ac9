import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { headersOf } from '../model/message.ts';
import { KeyQueues } from './key-queues.ts';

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
  const keyQueues = new KeyQueues(0, null);
  for (let offset = 0n; keyQueues.heldBytes < 32 * 2 ** 20; offset++) {
    const headers = headersOf(
      Array.from({ length: headerCount }, () => [batch.toString('utf8', 0, 15), batch.subarray(0, 20)] as const),
    );
    const fields = { key: batch.subarray(0, 8), value: batch.subarray(0, size), headers };
    const queue = keyQueues.add({
      topic: 'payments',
      partition: 0,
      offset,
      leaderEpoch: 0,
      timestamp: Date.now(),
      ...fields,
    });
    if (queue !== null) keyQueues.hold(queue, 'DECLINED');
  }
  const share = (usedBytes() - before) / keyQueues.heldBytes;
  expect(share).toBeLessThan(1);
  expect(share).toBeGreaterThan(0.5);
});
