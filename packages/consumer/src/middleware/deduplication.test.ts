import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { expect, test } from 'vitest';
import type { ConsumerMessage } from '../index.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

/** Consumes one event for each of the idempotency keys, until all offsets are committed. */
async function consume(keys: readonly string[], handle: (message: ConsumerMessage) => unknown): Promise<void> {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    for (const key of keys) await group.send([key], 0, { headers: { 'idempotency-key': key } });
    await group.consume({ dedup: createDeduplicator({ store: memoryStore(), namespace: 'ledger' }), handle });
    await group.until(() => group.committed() === keys.length);
  });
}

test('H1: the handler does not get an event whose idempotency key is stored', async () => {
  const handled: string[] = [];
  await consume(['a', 'a', 'b'], ({ value }) => handled.push(String(value)));
  expect(handled).toEqual(['a', 'b']);
});

test('D2: an event that the deduplicator reports as failed is retried before the next one', async () => {
  const handled: string[] = [];
  await consume(['a', 'b'], ({ value }) => {
    if (handled.push(String(value)) === 1) throw new Error('declined');
  });
  expect(handled).toEqual(['a', 'a', 'b']);
});
