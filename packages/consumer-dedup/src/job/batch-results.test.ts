import { expect, test } from 'vitest';
import { createDeduplicator, memoryStore } from '../index.ts';

const ledger = () => createDeduplicator({ store: memoryStore(), namespace: 'ledger', keepResult: true });
const batch = () =>
  ['a', 'b', 'c'].map((value, offset) => ({
    topic: 'payments',
    partition: 0,
    offset,
    value,
    headers: { 'idempotency-key': value },
  }));
type Batch = ReturnType<typeof batch>;
const valuesOf = (messages: Batch) => messages.map(({ value }) => value);

test.each([
  ['reorders its array in place', (messages: Batch) => valuesOf(messages.reverse())],
  ['empties its array', (messages: Batch) => valuesOf(messages.splice(0))],
  ['returns promises without Promise.all', (messages: Batch) => messages.map(async ({ value }) => value)],
])('each event keeps its own stored result when a batch handler %s', async (_, handle) => {
  const dedup = ledger();
  await dedup.processBatch<Batch[number], unknown>(batch(), async (messages) => handle(messages as Batch));
  const repeats = await dedup.processBatch(batch(), async () => {});
  expect(repeats).toMatchObject(['a', 'b', 'c'].map((result) => ({ status: 'duplicate', first: { result } })));
});

test('when a batch handler returns an array of rejected promises, processBatch() reports a handler failure for every event', async () => {
  const error = new Error('refused');
  const outcomes = await ledger().processBatch(batch(), async (messages) => messages.map(() => Promise.reject(error)));
  expect(outcomes).toMatchObject(batch().map(() => ({ status: 'failed', reason: 'handler', error })));
});
