/** Without a client, the outbox itself keeps a failed handler's other branches from sending records under random idempotency keys. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { expect, it, onTestFinished } from 'vitest';
import { createOutbox, deriveIdempotencyKey } from '../index.ts';

const record = { topic: 'payouts', value: 'x' };
const refusal = expect.objectContaining({ code: 'TRANSACTION_CLOSED' });
const connection = { query: async () => ({ rows: [{ added: '1' }] }) };
const outbox = createOutbox({ pool: { ...connection, connect: async () => connection } as never });

/** Returns a function that runs work in the async context of a handler that has ended. */
async function endedHandler(hasFailed: boolean) {
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger' });
  onTestFinished(() => dedup.close());
  const handle = (id: string, handler: () => unknown) =>
    dedup.process({ topic: 'payments', value: 'v', headers: { 'idempotency-key': id } }, handler);
  let inContext!: ReturnType<typeof AsyncLocalStorage.snapshot>;
  await handle('a', () => {
    inContext = AsyncLocalStorage.snapshot();
    if (hasFailed) throw new Error('lost');
  });
  return { inContext, handle };
}

it('a record without an idempotency key is refused after its handler has failed', async () => {
  const { inContext } = await endedHandler(true);
  expect(() => inContext(() => deriveIdempotencyKey(record))).toThrow(refusal);
  await expect(inContext(() => outbox.add(connection, record))).rejects.toEqual(refusal);
});

it('a record with an idempotency key, or with message: null, outlives the failure', async () => {
  const { inContext } = await endedHandler(true);
  const keyed = { ...record, headers: { 'idempotency-key': 'own' } };
  await expect(inContext(() => outbox.add(connection, keyed))).resolves.toBeUndefined();
  await expect(inContext(() => outbox.add(connection, record, { message: null }))).resolves.toBeUndefined();
});

it('a timer of a handler that has succeeded is not refused', async () => {
  const { inContext } = await endedHandler(false);
  expect(inContext(() => deriveIdempotencyKey(record))).toBeNull();
});

it('a shared queue in a failed handler’s async context fails only two other runs', async () => {
  const { inContext, handle } = await endedHandler(true);
  const statuses = [];
  for (const id of 'bcd')
    statuses.push((await handle(id, () => inContext(() => outbox.add(connection, record)))).status);
  expect(statuses).toEqual(['failed', 'failed', 'processed']);
});
