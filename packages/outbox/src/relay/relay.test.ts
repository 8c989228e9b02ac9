import { PGlite } from '@electric-sql/pglite';
import { createProducer, type Producer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, expect, it } from 'vitest';
import { createOutbox } from '../outbox.ts';

const db = new PGlite();
afterAll(() => db.close());
let tables = 0;

/** Creates an empty outbox and a producer, on virtual time. Topic `tiny` refuses every record. */
async function setUp() {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const table = `outbox_${++tables}`;
  const outbox = createOutbox({ db, table });
  await outbox.ensureSchema();
  const cluster = createMemoryCluster({ runtime, topics: { orders: {}, tiny: { maxMessageBytes: 10 } } });
  const logger = { info() {}, warn() {} };
  const producer = await runtime.runUntilSettled(createProducer({ transport: cluster.transport(), runtime, logger }));
  return {
    runtime,
    table,
    producer,
    startRelay: (given: Producer = producer) =>
      outbox.startRelay({ producer: given, runtime, logger, pollIntervalMs: 100 }),
    add: (value: string, topic = 'orders') => db.transaction((tx) => outbox.add(tx, { topic, value })),
    sent: () => cluster.records('orders').map(({ value }) => String(value)),
    rowCount: async () => (await db.query(`TABLE ${table}`)).rows.length,
  };
}

it('O2: a relay sends nothing through a producer that turns out not to wait for all in-sync replicas', async () => {
  const { runtime, producer, startRelay, add, sent, rowCount } = await setUp();
  await add('a');
  // A producer pool's `acks` is known only once the pool has started, which may be after `startRelay`.
  const starting = { state: 'initializing', guarantees: { ...producer.guarantees, acks: 'leader' } };
  const pool = new Proxy(producer, {
    get(_, name) {
      const member = Reflect.get(starting, name) ?? Reflect.get(producer, name);
      return typeof member === 'function' ? member.bind(producer) : member;
    },
  });
  const relay = startRelay(pool);
  starting.state = 'ready';
  await runtime.advance(5_000);
  expect([sent(), await rowCount()]).toEqual([[], 1]);
  expect(relay.health().reason).toContain("acks: 'all'");
});

it('O2: a row that Kafka has not acknowledged stays in the table, while the others are deleted', async () => {
  const { runtime, startRelay, add, sent, rowCount } = await setUp();
  await add('a', 'tiny');
  await add('b');
  startRelay();
  await runtime.advance(2_000);
  expect([sent(), await rowCount()]).toEqual([['b'], 1]);
});

it('O2: after a failover, the next poll reads a new row that has an ID behind the relay’s cursor', async () => {
  const { runtime, table, startRelay, add, sent } = await setUp();
  startRelay();
  await runtime.advance(200);
  const { revision } = (await db.query<{ revision: string }>(`SELECT revision FROM ${table}_lease`)).rows[0]!;
  await add('lost');
  await runtime.advance(1_000);
  // The new primary has neither the first event's commit, nor the relay's later revision.
  await db.query(`UPDATE ${table}_lease SET revision = $1`, [revision]);
  await db.exec(`ALTER SEQUENCE ${table}_commit_seq RESTART`);
  await add('new');
  // The relay's periodic measurement would find the row too, but only after two seconds.
  await runtime.advance(500);
  expect(sent()).toEqual(['lost', 'new']);
});
