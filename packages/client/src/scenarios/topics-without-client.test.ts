import { createConsumer, skip } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, it, vi } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../topic.ts';

const payments = defineTopic('payments', {
  events: { paid: z.object({ id: z.coerce.bigint() }) },
  type: false,
  dedup: { key: { jsonPointer: '/id' } },
  tombstones: 'skip',
});

/** Returns the IDs that a consumer without a client has handled or failed on, up to the last value's, which is 0. */
async function outcomesOf(decode, values) {
  const cluster = createMemoryCluster({ topics: { payments: { partitions: 1 } } });
  await using producer = await createProducer({ transport: cluster.transport() });
  for (const value of [...values, '{"id":0}']) await producer.send({ topic: 'payments', value });
  const [outcomes, ended] = [[], Promise.withResolvers()];
  await using _consumer = await createConsumer({
    transport: cluster.transport(),
    groupId: 'g',
    topics: ['payments'],
    decode,
    logger() {},
    dedup: createDeduplicator({ store: memoryStore(), namespace: 'g', key: { jsonPointer: '/attempt' } }),
    handle: ({ value }) => void (Number(value.id) === 0 ? ended.resolve() : outcomes.push(value.id)),
    onFailure({ error }) {
      outcomes.push(error.code);
      ended.resolve();
      return skip();
    },
  });
  await ended.promise;
  return outcomes;
}

it("a definition keeps its dedup and tombstones in another copy's decodeFunctionOf", async () => {
  vi.resetModules();
  const { decodeFunctionOf } = await import('@sendonce/consumer');
  const payment = '{"id":712345678901234567}';
  expect(await outcomesOf(decodeFunctionOf(payments), [payment, null, payment])).toEqual([712345678901234567n]);
});

it('a consumer without a client fails an event whose declared integer would be rounded', async () => {
  const outcomes = await outcomesOf(z.object({ id: z.number() }), ['{"attempt":1,"id":712345678901234567}']);
  expect(outcomes).toEqual(['INVALID_VALUE']);
});
