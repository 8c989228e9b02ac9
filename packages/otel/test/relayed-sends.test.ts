import { createOutbox, type OutboxOptions } from '@sendonce/outbox';
import { createProducer } from '@sendonce/producer-core';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import pg from 'pg';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import type { TelemetryOptions } from '../src/options.ts';
import { hasFailed, observed } from '../src/testkit/observed.testkit.ts';

let postgres: PostgresService;
let pool: pg.Pool;
let tables = 0;
const logger = { info() {}, warn() {} };
const pollOptions = { timeout: 60_000, interval: 10 };
const topicAuthorizationFailed = 29;

beforeAll(async () => {
  postgres = await startPostgres({ own: true });
  pool = new pg.Pool({ connectionString: postgres.url }).on('error', () => {});
});
afterAll(() => pool.end().then(() => postgres.close()));

/** An outbox with telemetry. `ages` has what the relay has said of each send, and `marks` what the successful sends' spans say. */
async function tracedOutbox(options: TelemetryOptions = {}) {
  const { telemetry, spans } = observed({ keyAttribute: 'text', ...options });
  const table = `relayed_${++tables}`;
  const ages: number[] = [];
  const hooks: OutboxOptions['hooks'] = {
    ...telemetry.outboxHooks,
    aroundSend(record, send, row) {
      ages.push(row!.ageMs);
      telemetry.outboxHooks.aroundSend(record, send, row);
    },
  };
  const outbox = createOutbox({ pool, table, hooks });
  await outbox.ensureSchema();
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: { partitions: 1 } } });
  const producer = await createProducer({ transport: kafka.transport(), hooks: telemetry.producerHooks, logger });
  const startRelay = () => {
    const relay = outbox.startRelay({ producer, logger });
    onTestFinished(() => relay.close().then(() => producer.close()));
    return relay;
  };
  /** Adds an event for each record key, in one transaction. */
  const add = async (keys: string, more: object = {}, beforeCommit = async (_: pg.PoolClient) => {}) => {
    const client = await pool.connect();
    await client.query('BEGIN');
    for (const key of keys) await outbox.add(client, { topic: 'orders', key, value: 'placed', ...more });
    await beforeCommit(client);
    await client.query('COMMIT').finally(() => client.release());
  };
  const marks = async (count: number) => {
    const sent = () => spans.named('send orders').filter((span) => !hasFailed(span));
    await expect.poll(sent, pollOptions).toHaveLength(count);
    return sent().map(({ attributes }) => ({
      key: attributes['kafka.message.key'],
      retried: attributes['sendonce.retried'],
      late: attributes['sendonce.outbox.late'],
    }));
  };
  return { table, outbox, kafka, ages, startRelay, add, marks };
}

test('a send that the relay repeats has sendonce.retried, and the key’s next send does not', async () => {
  const { kafka, startRelay, add, marks } = await tracedOutbox();
  kafka.faults.injectError(topicAuthorizationFailed, { topic: 'orders' });
  await add('aa');
  startRelay();
  expect(await marks(2)).toMatchObject([{ retried: true }, { retried: false }]);
});

test('a send has sendonce.retried also if the relay has read its row again since the failure', async () => {
  const { table, outbox, kafka, startRelay, add, marks } = await tracedOutbox();
  await add('a', { partition: 1 });
  startRelay();
  await expect.poll(async () => (await outbox.stats()).failedRows, pollOptions).toBe(1);
  await pool.query(`UPDATE ${table} SET partition = 0`);
  await outbox.retry({ topic: 'orders' });
  expect(await marks(1)).toMatchObject([{ retried: true }]);
  expect(kafka.records('orders')).toHaveLength(1);
});

test('the events that waited behind their key’s first during an outage have sendonce.outbox.late', async () => {
  const { kafka, ages, startRelay, add, marks } = await tracedOutbox();
  const relay = startRelay();
  await add('w');
  await relay.flush();
  await kafka.broker(1).kill();
  await add('a');
  await expect.poll(() => ages, pollOptions).toHaveLength(2);
  await add('aa');
  await expect.poll(() => relay.health().bufferedRows, pollOptions).toBe(3);
  const realNow = performance.now.bind(performance);
  const now = vi.spyOn(performance, 'now').mockImplementation(() => realNow() + 5_001);
  onTestFinished(() => now.mockRestore());
  await kafka.broker(1).restart();
  expect((await marks(4)).slice(1)).toMatchObject(Array(3).fill({ late: true }));
});

test.each([
  ['ahead of', 3_600_000],
  ['behind', -3_600_000],
])('with the process’s clock an hour %s the database’s, only an old event is late', async (_, offsetMs) => {
  const realNow = Date.now;
  const now = vi.spyOn(Date, 'now').mockImplementation(() => realNow() + offsetMs);
  onTestFinished(() => now.mockRestore());
  const { table, ages, startRelay, add, marks } = await tracedOutbox({ clock: () => 0 });
  await add('o');
  await pool.query(`BEGIN; SET LOCAL session_replication_role = replica;
    UPDATE ${table} SET created_at = created_at - interval '1 minute'; COMMIT`);
  const beforeMs = performance.now();
  await add('n');
  startRelay();
  const [old, young] = await marks(2);
  expect(old).toEqual({ key: 'o', retried: false, late: true });
  expect(ages[1]).toBeLessThanOrEqual(performance.now() - beforeMs);
  // A starved machine can really take five seconds.
  expect(young).toEqual({ key: 'n', retried: false, late: ages[1]! > 5_000 || undefined });
});

test('a send that starts in time, but ends late, has sendonce.outbox.late', async () => {
  let nowMs = 0;
  const { kafka, ages, startRelay, add, marks } = await tracedOutbox({ clock: () => nowMs });
  await kafka.broker(1).kill();
  startRelay();
  await add('a');
  await expect.poll(() => ages, pollOptions).toHaveLength(1);
  nowMs += 5_001;
  await kafka.broker(1).restart();
  expect(await marks(1)).toMatchObject([{ late: true }]);
});

test('an event’s age includes neither its delay nor the time that its transaction was open', async () => {
  const { outbox, ages, startRelay, add, marks } = await tracedOutbox();
  startRelay();
  let beforeCommitMs = 0;
  await add('a', {}, async (client) => {
    await client.query('SELECT pg_sleep(1)');
    beforeCommitMs = performance.now();
  });
  await marks(1);
  expect(ages[0]).toBeLessThanOrEqual(performance.now() - beforeCommitMs);

  const dueAtMs = performance.now() + 1_000;
  await add('d', { delayMs: 1_000 });
  await marks(2);
  expect(ages[1]).toBeLessThanOrEqual(performance.now() - dueAtMs);
  expect(await outbox.stats()).toMatchObject({ delayed: 0 });
});
