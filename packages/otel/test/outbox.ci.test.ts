import { context, propagation, SpanKind, trace } from '@opentelemetry/api';
import { isTracingSuppressed } from '@opentelemetry/core';
import { createConsumer } from '@sendonce/consumer';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { createOutbox } from '@sendonce/outbox';
import { createProducer } from '@sendonce/producer-core';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import pg from 'pg';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { inSpan, isChildOf, observed } from '../src/testkit/observed.testkit.ts';

let postgres: PostgresService;
let pool: pg.Pool;
const logger = { info() {}, warn() {} };
const pollOptions = { timeout: 60_000 };

beforeAll(async () => {
  postgres = await startPostgres({ own: true });
  pool = new pg.Pool({ connectionString: postgres.url }).on('error', () => {});
});

afterAll(async () => {
  await pool.end();
  await postgres.close();
});

function notingSuppression(suppressed: Set<boolean>) {
  const noted = <T>(result: T): T => {
    suppressed.add(isTracingSuppressed(context.active()));
    return result;
  };
  return { connect: () => noted(pool.connect()), query: (config: { text: string }) => noted(pool.query(config)) };
}

test('a deduplicator’s background queries to Postgres run with tracing suppressed', async () => {
  const suppressed = new Set<boolean>();
  const store = postgresStore({ pool: notingSuppression(suppressed), table: 'upkeep' });
  await store.ensureSchema();
  suppressed.clear();
  const hooks = observed().telemetry.dedupHooks;
  const dedup = createDeduplicator({ store, namespace: 'upkeep', commitOffsets: true, hooks });
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  const options = { groupId: 'upkeep', topics: ['payments'], dedup, logger, handle() {} };
  await using consumer = await createConsumer({ transport: cluster.transport(), ...options });
  // The table also holds the register of groups, and the entries of a consumer's start.
  const running = `SELECT FROM upkeep_v4_groups WHERE namespace = 'upkeep' AND entry LIKE '%"payments"%'`;
  const announced = async (): Promise<unknown> => (await pool.query(running)).rowCount;
  await expect.poll(async () => [consumer.health().state, await announced()], pollOptions).toEqual(['ready', 1]);
  expect([...suppressed]).toEqual([true]);
});

test('an outbox event’s send and process spans join the trace of the request that added the event, and the relay’s polling is not traced', async () => {
  const { telemetry, tracerProvider, spans } = observed();
  const tracer = tracerProvider.getTracer('service');
  const suppressed = new Set<boolean>();
  const outbox = createOutbox({
    pool: notingSuppression(suppressed),
    table: 'traced',
    hooks: telemetry.outboxHooks,
  });
  await outbox.ensureSchema();
  suppressed.clear();
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  await using producer = await createProducer({
    transport: cluster.transport(),
    hooks: telemetry.producerHooks,
    logger,
  });
  await using _relay = tracer.startActiveSpan('start-up', () => outbox.startRelay({ producer, logger }));

  const request = tracer.startSpan('POST /payments');
  const baggage = propagation.createBaggage({ tenant: { value: 'acme' } });
  const client = await pool.connect();
  await context.with(propagation.setBaggage(trace.setSpan(context.active(), request), baggage), async () => {
    await client.query('BEGIN');
    await outbox.add(client, { topic: 'payments', value: '20.00 EUR' });
    await client.query('COMMIT');
  });
  client.release();
  const tenants: unknown[] = [];
  await using _consumer = await createConsumer({
    transport: cluster.transport(),
    groupId: 'ledger',
    topics: ['payments'],
    hooks: telemetry.consumerHooks,
    logger,
    handle: () => void tenants.push(propagation.getActiveBaggage()?.getEntry('tenant')?.value),
  });

  await expect
    .poll(() => spans.names(), pollOptions)
    .toEqual(expect.arrayContaining(['send payments', 'process payments']));
  const { traceId, spanId } = request.spanContext();
  expect(spans.one('send payments').parentSpanContext).toMatchObject({ traceId, spanId });
  expect(spans.one('process payments').spanContext().traceId).toBe(traceId);
  expect(tenants).toEqual(['acme']);
  expect([...suppressed]).toEqual([true]);
});

test('with createSpans, an outbox event’s process span is the child of a PRODUCER span of the service that added it', async () => {
  const [shop, billing] = [observed({ createSpans: true }), observed()];
  const outbox = createOutbox({ pool, table: 'created', hooks: shop.telemetry.outboxHooks });
  await outbox.ensureSchema();
  const cluster = createMemoryCluster({ topics: { orders: {} } });
  await using producer = await createProducer({
    transport: cluster.transport(),
    hooks: shop.telemetry.producerHooks,
    logger,
  });
  await using _relay = outbox.startRelay({ producer, logger });
  const options = {
    groupId: 'billing',
    topics: ['orders'],
    hooks: billing.telemetry.consumerHooks,
    logger,
    handle() {},
  };
  await using _consumer = await createConsumer({ transport: cluster.transport(), ...options });

  const client = await pool.connect();
  await client.query('BEGIN');
  await inSpan(shop.tracerProvider, 'POST /orders', () => outbox.add(client, { topic: 'orders', value: 'placed' }));
  await client.query('COMMIT').finally(() => client.release());
  await expect
    .poll(() => [...shop.spans.names(), ...billing.spans.names()], pollOptions)
    .toEqual(expect.arrayContaining(['send orders', 'process orders']));

  const [created, sent, processed] = [
    shop.spans.one('create orders'),
    shop.spans.one('send orders'),
    billing.spans.one('process orders'),
  ];
  expect([created.kind, sent.kind, processed.kind]).toEqual([SpanKind.PRODUCER, SpanKind.CLIENT, SpanKind.CONSUMER]);
  expect(isChildOf(created, shop.spans.one('POST /orders'))).toBe(true);
  expect([isChildOf(sent, created), isChildOf(processed, created)]).toEqual([true, true]);
});

test('the outbox gauges report the number of waiting events, the oldest one’s age and the number of failed events, or -1 while these are unknown', async () => {
  const { telemetry, collect } = observed();
  const outbox = createOutbox({ pool, hooks: telemetry.outboxHooks });
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  await using producer = await createProducer({ transport: cluster.transport(), logger });
  const read = async (): Promise<number[]> => {
    const collected = await collect();
    return ['backlog', 'oldest.age', 'failed', 'delayed', 'relays.publishing'].map((name) =>
      collected.sum(`sendonce.outbox.${name}`, { 'sendonce.outbox.table': 'public.sendonce_outbox' }),
    );
  };
  await using relay = outbox.startRelay({ producer, logger });
  expect(await read()).toEqual([-1, -1, -1, -1, 0]);

  await outbox.ensureSchema();
  await pool.query(
    "INSERT INTO sendonce_outbox (topic, key, partition) VALUES ('payments', 'k', 9), ('payments', 'k', 0)",
  );
  await pool.query("UPDATE sendonce_outbox SET created_at = created_at - interval '1 day'");
  await pool.query(
    "INSERT INTO sendonce_outbox_v4_delayed (digest, due_at, topic, headers) VALUES ('', 'infinity', 'payments', '[]')",
  );
  await expect.poll(read, pollOptions).toEqual([2, expect.closeTo(86_400, -3), 1, 1, 1]);
  await relay.close();
  expect(await read()).toEqual([-1, -1, -1, -1, 0]);
});
