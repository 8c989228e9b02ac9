/** The pipeline with a deduplicator that keeps keys and offsets in the handler's transaction. */
import { PGlite, type Transaction } from '@electric-sql/pglite';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { pgliteStore } from '@sendonce/consumer-dedup/postgres';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { type ConsumerMessage, createConsumer } from '../index.ts';

const db = new PGlite();
beforeAll(async () => {
  await pgliteStore({ db }).ensureSchema();
  await db.exec('CREATE TABLE applied (id serial, run text, payment text, tx xid8 DEFAULT pg_current_xact_id())');
});
afterAll(() => db.close());

let runs = 0;
const logger = { info() {}, warn() {} };

/** Consumes a backlog of payments, and skips those that fail. */
async function book(payments: readonly string[], form: 'handle' | 'handleBatch', options: object = {}) {
  const run = `run-${++runs}`;
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  await using producer = await createProducer({ transport: cluster.transport(), logger });
  const headersOf = (value: string) => (value === 'keyless' ? {} : { 'idempotency-key': value });
  await producer.sendBatch(payments.map((value) => ({ topic: 'payments', value, headers: headersOf(value) })));
  await using dedup = createDeduplicator({ store: pgliteStore({ db }), namespace: run, commitOffsets: true });
  const events: string[] = [];
  await using _ = await createConsumer({
    transport: cluster.transport(),
    groupId: 'ledger',
    topics: ['payments'],
    dedup,
    logger,
    commitIntervalMs: 0,
    async [form](given: ConsumerMessage | ConsumerMessage[], { client }: { client: Transaction }) {
      for (const { value } of [given].flat()) {
        await client.query('INSERT INTO applied (run, payment) VALUES ($1, $2)', [run, String(value)]);
        if (String(value) === 'bad') throw new Error('declined');
      }
    },
    onFailure: () => ({ outcome: 'skipped' }),
    hooks: {
      onEvent(event) {
        if (event.type === 'message-duplicate' || event.type === 'message-skipped')
          events.push(`${event.type} ${event.offset}`);
      },
    },
    ...options,
  });
  await vi.waitUntil(() => cluster.committedOffset('ledger', 'payments', 0) === payments.length, {
    timeout: 60_000,
    interval: 5,
  });
  const sql = "SELECT string_agg(payment, '' ORDER BY id) AS all FROM applied WHERE run = $1 GROUP BY tx ORDER BY tx";
  const transactions = (await db.query<{ all: string }>(sql, [run])).rows.map(({ all }) => all);
  const [row] = await dedup.offsets(['payments']);
  // Without these, a recreated topic or a failover would go unnoticed.
  expect(row).toMatchObject({ topicId: expect.any(String), reader: expect.any(String) });
  return { transactions, events, stored: row?.nextOffset };
}

test('D6: the stored offset passes a batch’s skipped event, and the events behind it are not reported as duplicates', async () => {
  expect(await book(['a', 'keyless', 'b', 'c'], 'handleBatch')).toEqual({
    transactions: ['a', 'bc'],
    events: ['message-skipped 1'],
    stored: 4n,
  });
});

test('with messagesPerTransaction, events commit together, and a duplicate among them is skipped', async () => {
  // The clock stands still, so that this machine's speed does not limit the size of a transaction.
  using _ = vi.spyOn(performance, 'now').mockReturnValue(performance.now());
  const { transactions, ...rest } = await book(['a', 'b', 'a', 'c'], 'handle', { messagesPerTransaction: 10 });
  expect(rest).toEqual({ events: ['message-duplicate 2'], stored: 4n });
  expect(transactions.join('')).toBe('abc');
  expect(transactions.length).toBeLessThan(3);
});

test('a shared transaction takes one handler slot, and goes on past an event that the decoder skips', async () => {
  using _ = vi.spyOn(performance, 'now').mockReturnValue(performance.now());
  const decode = (bytes: Buffer) => {
    if (String(bytes) === 'new') throw Object.assign(new Error('unknown'), { code: 'UNKNOWN_EVENT_TYPE' });
    return String(bytes);
  };
  const options = { messagesPerTransaction: 10, maxConcurrentHandlers: 1, decode, unknownTypes: 'skip' };
  const { transactions, ...rest } = await book(['a', 'new', 'b', 'new', 'c'], 'handle', options);
  expect([transactions.join(''), rest]).toEqual(['abc', { events: [], stored: 5n }]);
  expect(transactions.length).toBeLessThan(3);
});

test('D7: with messagesPerTransaction, the events that were rolled back with a failed one take effect once', async () => {
  const { transactions, ...rest } = await book(['a', 'bad', 'b'], 'handle', { messagesPerTransaction: 10 });
  expect([transactions.join(''), rest]).toEqual(['ab', { events: ['message-skipped 1'], stored: 3n }]);
});

test('by default, each event has its own transaction', async () => {
  expect((await book(['a', 'b', 'a', 'c'], 'handle')).transactions).toEqual(['a', 'b', 'c']);
});
