/** Relays whose Kafka fails, on virtual time. The lease expires by the database's real clock, so here it moves only by an offer. */
import { PGlite } from '@electric-sql/pglite';
import { TransportError } from '@sendonce/foundation';
import { readBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import { createProducer, createProducerPool, type Producer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, describe, expect, it } from 'vitest';
import { createOutbox } from '../outbox.ts';

const db = new PGlite();
afterAll(() => db.close());
let tables = 0;
const logger = { info() {}, warn() {} };

async function setUp(seed = 1) {
  const runtime = createSimulatedRuntime({ seed });
  const table = `outbox_${++tables}`;
  const outbox = createOutbox({ db, table });
  await outbox.ensureSchema();
  const cluster = createMemoryCluster({ runtime, brokers: 1, topics: { users: { partitions: 1 } } });
  /** Starts an instance, whose way to Kafka and to Postgres can be cut, and whose statements can be delayed. */
  async function start(kind: 'producer' | 'pool' = 'producer', leaseMs?: number) {
    const cut = { kafka: false, postgres: false, postgresMs: 0 };
    const transport = cluster.transport();
    for (const method of ['produce', 'metadata'] as const) {
      const call = transport[method].bind(transport) as (...args: unknown[]) => Promise<never>;
      const error = new TransportError('No route to host.', { sent: 'no', kind: 'unreachable' });
      Object.assign(transport, {
        [method]: (...args: unknown[]) => (cut.kafka ? Promise.reject(error) : call(...args)),
      });
    }
    const create = () => createProducer({ transport, runtime, logger });
    let producer: Producer;
    if (kind === 'pool') {
      const pool = createProducerPool({ create, runtime });
      await runtime.runUntilSettled(pool.start());
      producer = pool;
    } else producer = await runtime.runUntilSettled(create());
    const exec = async (sql: string) => {
      if (cut.postgres) throw new Error('Connection refused');
      if (cut.postgresMs > 0) await new Promise<void>((end) => runtime.schedule(cut.postgresMs, end));
      return db.exec(sql);
    };
    const relay = createOutbox({ db: { exec }, table }).startRelay({
      producer,
      runtime,
      logger,
      leaseMs,
      pollIntervalMs: 1_000,
    });
    await runtime.advance(1_100);
    const failed = () => {
      const { recordsNotStored, recordsUnknown } = producer.stats();
      return recordsNotStored + recordsUnknown;
    };
    return { cut, producer, relay, failed };
  }
  return {
    runtime,
    cluster,
    start,
    add: (value: string | null) => db.transaction((tx) => outbox.add(tx, { topic: 'users', key: 'user-1', value })),
    log: () => cluster.records('users').map(({ value }) => (value === null ? 'tombstone' : String(value))),
    backlog: async () => (await outbox.stats()).backlog,
    forgetProducerIds: () => db.exec(`TRUNCATE ${table}_v7_producer`),
    expireLease: () => db.exec(`UPDATE ${table}_lease SET expires_at = '-infinity'`),
  };
}

it.each(['producer', 'pool'] as const)(
  'O7: a relay that was cut off from Kafka writes no old copy behind its successor’s events, and its %s counts no failure',
  async (kind) => {
    const { runtime, start, add, log } = await setUp();
    const [first, second] = [await start(kind), await start(kind)];
    await add('created');
    await runtime.advance(2_000);
    first.cut.kafka = true;
    await add('moved');
    await runtime.advance(2_000);
    await add(null);
    await runtime.advance(12_000);
    expect(second.relay.health().state).toBe('active');
    first.cut.kafka = false;
    await runtime.advance(5_000);
    expect(log()).toEqual(['created', 'moved', 'tombstone']);
    expect([first.failed(), first.producer.stats().pendingRecords]).toEqual([0, 0]);
  },
);

it('O7: so does one that is cut off from Postgres too, and cannot learn of its successor', async () => {
  const { runtime, start, add, log, expireLease } = await setUp();
  const [first] = [await start(), await start()];
  await add('created');
  await runtime.advance(2_000);
  first.cut.kafka = true;
  await add('moved');
  await runtime.advance(2_000);
  first.cut.postgres = true;
  await add(null);
  await runtime.advance(10_000);
  await expireLease();
  await runtime.advance(3_000);
  first.cut.kafka = false;
  await runtime.advance(5_000);
  expect(log()).toEqual(['created', 'moved', 'tombstone']);
});

it('O7: so does one whose successor cannot fence it, as after a failover', async () => {
  const { runtime, cluster, start, add, log, forgetProducerIds } = await setUp();
  const [first] = [await start(), await start()];
  await add('created');
  await runtime.advance(2_000);
  first.cut.kafka = true;
  await add('moved');
  await runtime.advance(2_000);
  await forgetProducerIds();
  await add(null);
  await runtime.advance(12_000);
  first.cut.kafka = false;
  await runtime.advance(5_000);
  expect(log()).toEqual(['created', 'moved', 'tombstone']);
  const batches = cluster.partition('users', 0).batches();
  expect(new Set(batches.map((batch) => readBatchHeader(batch).producerId)).size).toBe(2);
});

it.each([1, 2, 3, 4])('O7: after an outage of the whole cluster, the latest event is last (seed %i)', async (seed) => {
  const { runtime, cluster, start, add, log } = await setUp(seed);
  await start();
  await start();
  await add('0');
  await runtime.advance(8_000);
  cluster.broker(1).kill();
  for (const value of ['1', '2', '3']) {
    await add(value);
    await runtime.advance(4_000);
  }
  cluster.broker(1).restart();
  await runtime.advance(8_000);
  expect(log()).toEqual(['0', '1', '2', '3']);
});

it('a lone relay that takes its own offer back repeats nothing, and neither does the application beside it', async () => {
  const { runtime, cluster, start, add, log, backlog } = await setUp();
  const { producer, failed } = await start();
  await add('first');
  await runtime.advance(2_000);
  cluster.faults.holdReplies({ topic: 'users' });
  await add('in doubt');
  await runtime.advance(1_500);
  cluster.broker(1).kill();
  const direct = producer.send({ topic: 'users', value: 'direct' });
  await runtime.advance(25_000);
  cluster.broker(1).restart();
  await runtime.runUntilSettled(direct);
  await runtime.advance(5_000);
  expect([log(), await backlog(), failed()]).toEqual([['first', 'in doubt', 'direct'], 0, 0]);
});

it.each([400, 900])('nor does one whose every statement waits %i ms during the outage', async (postgresMs) => {
  const { runtime, cluster, start, add, log, backlog } = await setUp();
  const { cut } = await start();
  await add('first');
  await runtime.advance(2_000);
  cluster.faults.holdReplies({ topic: 'users' });
  await add('in doubt');
  await runtime.advance(1_500);
  cluster.broker(1).kill();
  cut.postgresMs = postgresMs;
  await runtime.advance(40_000);
  cluster.broker(1).restart();
  await runtime.advance(15_000);
  expect([log(), await backlog()]).toEqual([['first', 'in doubt'], 0]);
});

describe('a lone relay whose lease lapses while a slow broker has its request', () => {
  async function lapse() {
    const world = await setUp();
    const { runtime, cluster, start, add } = world;
    const instance = await start('producer', 1_000);
    await add('first');
    await runtime.advance(2_000);
    cluster.faults.delay({ api: 'produce' }, { replyMs: 4_000 });
    await add('in doubt');
    await runtime.advance(1_000);
    instance.cut.postgres = true;
    await runtime.advance(1_400);
    expect(instance.relay.health().state).toBe('standby');
    return { ...world, ...instance };
  }

  it('repeats nothing if it soon renews the lease', async () => {
    const { runtime, cut, log, backlog } = await lapse();
    cut.postgres = false;
    await runtime.advance(8_000);
    expect([log(), await backlog()]).toEqual([['first', 'in doubt'], 0]);
  });

  it('does not hold up the application’s sends meanwhile', async () => {
    const { runtime, producer, log } = await lapse();
    void producer.send({ topic: 'users', value: 'direct' });
    await runtime.advance(300);
    expect(log()).toEqual(['first', 'in doubt', 'direct']);
  });

  it('soon withdraws the record if Postgres stays away', async () => {
    const { runtime, producer, failed } = await lapse();
    await runtime.advance(3_000);
    expect([producer.stats().pendingRecords, failed(), producer.health().canSend]).toEqual([0, 0, true]);
  });
});

it.each([1, 2])(
  'with %i of them, relays empty the outbox although each response takes longer than a turn with the lease',
  async (count) => {
    const { runtime, cluster, start, add, log, backlog } = await setUp();
    for (let index = 0; index < count; index++) await start();
    cluster.faults.delay({ api: 'produce', times: Number.POSITIVE_INFINITY }, { replyMs: 25_000 });
    await add('slow');
    for (let round = 0; round < 12 && (await backlog()) > 0; round++) await runtime.advance(10_000);
    expect(await backlog()).toBe(0);
    if (count === 1) expect(log()).toEqual(['slow']);
  },
);
