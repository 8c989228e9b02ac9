import { createProducer } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import { simulateCluster } from '../testkit/simulated-cluster.testkit.ts';

test('C9: records that are too large, and whose refusals were lost, do not hold up their partition', async () => {
  const { cluster, runtime, transport } = simulateCluster({
    latencyMs: 10,
    topics: { payments: { maxMessageBytes: 9_000 } },
  });
  const producer = await runtime.runUntilSettled(createProducer({ runtime, transport, lingerMs: 0, batchSize: 1_000 }));
  const send = (bytes: number): Promise<unknown> =>
    producer.send({ topic: 'payments', value: Buffer.alloc(bytes) }).then(
      ({ offset }) => offset,
      ({ code }) => code,
    );
  await runtime.runUntilSettled(send(1));
  cluster.faults.resetConnection({}, 'after');
  const outcomes = await runtime.runUntilSettled(Promise.all([9_500, 10, 9_500].map(send)));
  expect(outcomes).toEqual(['RECORD_TOO_LARGE', 'UNCERTAIN', 'RECORD_TOO_LARGE']);
  expect(await runtime.runUntilSettled(send(10))).toBe(1n);
  expect(runtime.monotonicMs()).toBeLessThan(2_000);
  await runtime.runUntilSettled(producer.close());
});
