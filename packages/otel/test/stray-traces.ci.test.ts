/**
 * A database's instrumentation starts a trace for each request that is made outside any trace. These tests run each feature under the real
 * instrumentations, and check that sendonce's own requests start none, while the application's keep their spans.
 */
// Own process: the instrumentations patch their libraries.
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { createRequire } from 'node:module';
import { context, ROOT_CONTEXT, trace } from '@opentelemetry/api';
import { isTracingSuppressed } from '@opentelemetry/core';
import { IORedisInstrumentation } from '@opentelemetry/instrumentation-ioredis';
import { PgInstrumentation } from '@opentelemetry/instrumentation-pg';
import { NodeSDK } from '@opentelemetry/sdk-node';
import type { ReadableSpan } from '@opentelemetry/sdk-trace';
import { type Client, type Consumer, createClient, UnprocessableError } from '@sendonce/client';
import { createConsumer } from '@sendonce/consumer';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { createTelemetry } from '@sendonce/otel';
import { createProducer } from '@sendonce/producer-core';
import { type PostgresService, type RedisService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import type { Redis } from 'ioredis';
import type pg from 'pg';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { everySpan, SpanKeeper } from '../src/testkit/observed.testkit.ts';

const spans = new SpanKeeper();
/** The text of every request, traced or not. */
const requests: string[] = [];
const sdk = new NodeSDK({
  autoDetectResources: false,
  spanProcessors: [spans],
  metricReaders: [],
  logRecordProcessors: [],
  instrumentations: [
    new PgInstrumentation({ requestHook: (_, { query }) => void requests.push(query.text) }),
    new IORedisInstrumentation({
      requireParentSpan: false,
      requestHook: (_, { cmdName }) => void requests.push(cmdName),
      dbStatementSerializer: (command, [first]) => `${command} ${first}`,
    }),
  ],
});
sdk.start();
// The instrumentations patch only what is loaded after them.
const require = createRequire(import.meta.url);
const { Pool }: typeof pg = require('pg');
const ioredis: { Redis: typeof Redis } = require('ioredis');

let postgres: PostgresService;
let redis: RedisService;
beforeAll(async () => {
  [postgres, redis] = await Promise.all([startPostgres({ own: true }), startRedis({ own: true })]);
});
afterAll(() => Promise.all([sdk.shutdown(), postgres.close(), redis.close()]));

const events = 24;
const pollOptions = { timeout: 60_000, interval: 5 };

interface HandlerContext {
  readonly attempt: number;
  readonly client: pg.PoolClient;
  call(name: string, work: () => unknown): Promise<unknown>;
  publish(event: object): Promise<unknown>;
}

interface Feature {
  readonly client?: object;
  readonly consumer?: object;
  readonly event?: object;
  readonly poolSize?: number;
  readonly partitions?: number;
  readonly isBatch?: boolean;
  /** Runs in the handler, before the application's own query. */
  before?(event: number, context: HandlerContext): unknown;
  /** Runs after the events have been handled. */
  after?(sendonce: Client, consumer: Consumer): unknown;
}

/** Resolves when this many further requests match, which shows that periodic work has run. */
async function furtherRequests(pattern: RegExp, count: number): Promise<void> {
  const from = requests.length;
  const matching = (): number => requests.slice(from).filter((text) => pattern.test(text)).length;
  await expect.poll(matching, pollOptions).toBeGreaterThanOrEqual(count);
}

const charge: Feature['before'] = (_, { call }) => call('charge', () => 'paid');
const failOnce: Feature['before'] = (event, { attempt }) => {
  if (event % 6 === 0 && attempt === 1) throw new Error('not yet');
};

const withPostgres: Record<string, Feature> = {
  'the relay and health': {
    async after(sendonce) {
      await furtherRequests(/SHOW transaction_read_only/, 2);
      expect(sendonce.health().reasons).toEqual([]);
    },
  },
  checkpoints: {
    partitions: 1,
    consumer: { commitIntervalMs: 600_000 },
    // The consumer's only checkpoint is then the one before it leaves.
    after: (_, consumer) => consumer.close(),
  },
  'a pool of two connections': { poolSize: 2, before: charge },
  calls: { before: charge },
  'calls with concurrency': { consumer: { concurrency: 4 }, before: charge },
  'a handler that publishes': { before: (_, { publish }) => publish({ topic: 'invoices', value: 'written' }) },
  delays: { event: { delayMs: 20 } },
  'held keys': { consumer: { holdKeys: true }, before: failOnce },
  'retry topics': { consumer: { retryDelaysMs: [1], deadLetterTopic: 'dead' }, before: failOnce },
  'dead letters': {
    consumer: { deadLetterTopic: 'dead' },
    async before(event, { client }) {
      if (event % 6 !== 0) return;
      await client.query(`SELECT 'handler ${event}'`);
      throw new UnprocessableError('The total is negative.');
    },
  },
  keepSentMs: { client: { outbox: { keepSentMs: 60_000 } } },
  batches: { isBatch: true },
  'shared transactions': { consumer: { messagesPerTransaction: 4 } },
  'shared transactions that roll back': { consumer: { messagesPerTransaction: 4 }, before: failOnce },
  maintenance: { consumer: { dedup: { retentionMs: 1_000, leaseMs: 1_000 } } },
  'keep-alives of a shared transaction': {
    consumer: { messagesPerTransaction: 4, dedup: { leaseMs: 1_500 } },
    before: (event) => event === 0 && furtherRequests(/SHOW role/, 1),
  },
};

const withRedis: Record<string, Feature> = {
  'leases and health': { after: () => furtherRequests(/^ping$/i, 2) },
  'leases with concurrency': { consumer: { concurrency: 8 } },
  'released leases': { consumer: { concurrency: 8 }, before: failOnce },
  renewals: {
    partitions: 1,
    consumer: { dedup: { leaseMs: 1_500 } },
    before: (event) => event === 0 && furtherRequests(/^eval/i, 3),
  },
  'held keys': { consumer: { holdKeys: true }, before: failOnce },
  batches: { isBatch: true },
};

const inTrace = <T>(name: string, work: () => Promise<T>): Promise<T> =>
  trace.getTracer('application').startActiveSpan(name, (span) => work().finally(() => span.end()));
const textOf = ({ attributes }: ReadableSpan): string => String(attributes['db.query.text'] ?? '');
const cases = [
  ...Object.entries(withPostgres).map(([name, feature]) => ['Postgres', name, feature] as const),
  ...Object.entries(withRedis).map(([name, feature]) => ['Redis', name, feature] as const),
];

test.for(cases)(
  'with keys in %s, sendonce’s requests start no traces, and the application’s keep their parents: %s',
  { retry: 0 },
  async ([store, name, feature]) => {
    const pool = new Pool({ connectionString: postgres.url, max: feature.poolSize ?? 10 });
    const cache = await inTrace('start-up', async () => new ioredis.Redis(redis.url));
    onTestFinished(() => pool.end().then(() => cache.disconnect()));
    await inTrace('start-up', () => cache.ping());
    spans.ended.length = 0;
    const groupId = `${store} ${name}`.replaceAll(/\W+/g, '_').toLowerCase();
    const kafka = createMemoryCluster({
      topics: { orders: { partitions: feature.partitions ?? 2 }, invoices: {}, dead: {} },
    });
    const options = { kafka, telemetry: createTelemetry(everySpan), logger() {} };
    const stores = store === 'Redis' ? { redis: cache } : { postgres: pool, schema: groupId };
    const sendonce: Client = await inTrace('start-up', () =>
      createClient({ ...options, ...stores, ...feature.client } as never),
    );
    onTestFinished(() => sendonce.close());

    const place = (event: number) =>
      inTrace('request', async () => {
        await pool.query(`SELECT 'request ${event}'`);
        await sendonce.publish({ topic: 'orders', key: `${event % 8}`, value: `${event}`, ...feature.event });
      });
    await Promise.all(Array.from({ length: events }, (_, event) => place(event)));
    await expect.poll(() => kafka.records('orders').length, pollOptions).toBe(events);
    const handle = async ({ value }: { value: unknown }, context: HandlerContext): Promise<void> => {
      await feature.before?.(Number(value), context);
      await (store === 'Redis' ? cache.get(`'handler ${value}'`) : context.client.query(`SELECT 'handler ${value}'`));
    };
    const handleBatch = async (messages: { value: unknown }[], context: HandlerContext): Promise<void> => {
      for (const message of messages) await handle(message, context);
    };
    const handler = feature.isBatch ? { handleBatch, maxBatchMessages: 4 } : { handle };
    const consumer = await inTrace('start-up', () =>
      sendonce.consume({ groupId, topics: ['orders'], commitIntervalMs: 5, ...handler, ...feature.consumer } as never),
    );
    const startedAt = spans.ended.length;
    await sendonce.idle({ timeoutMs: 60_000 });
    await feature.after?.(sendonce, consumer);

    // The producer asks for its ID once, and a batch of events from several traces has a trace of its own.
    const expectedRoots = ['start-up', 'request', 'init_producer_id', 'process_batch orders'];
    const stray = spans.ended.filter((span) => !span.parentSpanContext && !expectedRoots.includes(span.name));
    expect(stray.map((span) => `${span.name} ${textOf(span).slice(0, 80)}`)).toEqual([]);
    const startUps = new Set(spans.named('start-up').map((span) => span.spanContext().traceId));
    const lingering = spans.ended.slice(startedAt).filter((span) => startUps.has(span.spanContext().traceId));
    expect(lingering.map(textOf)).toEqual([]);

    const byId = new Map(spans.ended.map((span) => [span.spanContext().spanId, span]));
    const parentOf = (span: ReadableSpan) => byId.get(span.parentSpanContext!.spanId)!;
    const queries = (text: string) => spans.ended.filter((span) => textOf(span).includes(`'${text}'`));
    const traceIds = new Set<string>();
    for (let event = 0; event < events; event++) {
      const [ofRequest] = queries(`request ${event}`);
      expect(parentOf(ofRequest!).name).toBe('request');
      const { traceId } = ofRequest!.spanContext();
      traceIds.add(traceId);
      const ofHandler = queries(`handler ${event}`);
      expect(ofHandler).not.toEqual([]);
      for (const query of ofHandler) {
        expect(parentOf(query).name).toMatch(/^process/);
        if (!feature.isBatch) expect(query.spanContext().traceId).toBe(traceId);
      }
    }
    expect(traceIds.size).toBe(events);
  },
);

test('with dedupHooks alone, the handlers of a shared transaction keep their spans, and the async context that wraps the store', async () => {
  const pool = new Pool({ connectionString: postgres.url });
  onTestFinished(() => pool.end());
  const store = postgresStore({ pool, table: 'hooks_alone' });
  await store.ensureSchema();
  const tenant = new AsyncLocalStorage<string>();
  const transaction = store.transaction.bind(store);
  store.transaction = (settings, work) => tenant.run('acme', () => transaction(settings, work));
  const kafka = createMemoryCluster({ topics: { orders: { partitions: 1 } } });
  await using producer = await createProducer({ transport: kafka.transport(), logger() {} });
  await producer.sendBatch(
    [...'abcd'].map((id) => ({ topic: 'orders', value: id, headers: { 'idempotency-key': id } })),
  );
  spans.ended.length = 0;
  const tenants: unknown[] = [];
  await using _consumer = await createConsumer({
    transport: kafka.transport(),
    groupId: 'billing',
    topics: ['orders'],
    dedup: createDeduplicator({ store, namespace: 'billing', hooks: createTelemetry(everySpan).dedupHooks }),
    messagesPerTransaction: 4,
    logger() {},
    async handle(_, { client }) {
      tenants.push(tenant.getStore());
      await client.query("SELECT 'handler'");
    },
  });
  await expect.poll(() => spans.named('process orders'), pollOptions).toHaveLength(4);

  expect(tenants).toEqual(Array(4).fill('acme'));
  const queries = spans.ended.filter((span) => textOf(span).includes("'handler'"));
  const attempts = spans.named('process orders').map((span) => span.spanContext().spanId);
  expect(queries.map(({ parentSpanContext }) => parentSpanContext?.spanId)).toEqual(attempts);
  expect(spans.ended.filter((span) => !span.parentSpanContext)).toEqual(spans.named('process orders'));
});

test('a query without a parent keeps its span when it has waited for the connection of an untraced request', async () => {
  const pool = new Pool({ connectionString: postgres.url, max: 1 });
  onTestFinished(() => pool.end());
  const kafka = createMemoryCluster({ topics: { orders: {} } });
  const options = { kafka, postgres: pool, schema: 'waiting', telemetry: createTelemetry(everySpan), logger() {} };
  await using sendonce = await createClient(options);
  const queries: Promise<unknown>[] = [];
  const connect = pool.connect.bind(pool) as (...args: unknown[]) => unknown;
  // Each of sendonce's untraced requests gets one of the application's queries behind it in the pool's queue.
  pool.connect = ((...args: unknown[]) => {
    const connecting = connect(...args);
    if (isTracingSuppressed(context.active()))
      queries.push(context.with(ROOT_CONTEXT, () => pool.query("SELECT 'queued query'")));
    return connecting;
  }) as never;
  await sendonce.consume({ groupId: 'billing', topics: ['orders'], handle: (_, { call }) => call('charge', () => 1) });
  await sendonce.publish({ topic: 'orders', value: 'placed' });
  await sendonce.idle({ timeoutMs: 60_000 });
  await sendonce.close();
  await Promise.all(queries);

  expect(queries).not.toEqual([]);
  expect(spans.ended.filter((span) => textOf(span).includes("'queued query'"))).toHaveLength(queries.length);
});

test('handlers of a shared transaction use the main pool, even if aroundUpkeep routes upkeep to another', async () => {
  const [app, maintenance] = ['app', 'maintenance'].map(
    (name) => new Pool({ connectionString: postgres.url, application_name: name }),
  );
  onTestFinished(() => app!.end().then(() => maintenance!.end()));
  const isUpkeep = new AsyncLocalStorage<boolean>();
  const store = postgresStore({
    pool: { connect: () => (isUpkeep.getStore() ? maintenance! : app!).connect() },
    table: 'routed',
  });
  await store.ensureSchema();
  const kafka = createMemoryCluster({ topics: { orders: { partitions: 1 } } });
  await using producer = await createProducer({ transport: kafka.transport(), logger() {} });
  await producer.sendBatch(
    [...'abcd'].map((id) => ({ topic: 'orders', value: id, headers: { 'idempotency-key': id } })),
  );
  const names: unknown[] = [];
  await using dedup = createDeduplicator({
    store,
    namespace: 'billing',
    hooks: { aroundUpkeep: (start) => isUpkeep.run(true, start) },
  });
  await using _consumer = await createConsumer({
    transport: kafka.transport(),
    groupId: 'billing',
    topics: ['orders'],
    dedup,
    messagesPerTransaction: 4,
    logger() {},
    handle: async (_, { client }) => names.push((await client.query('SHOW application_name')).rows[0].application_name),
  });
  await expect.poll(() => names, pollOptions).toEqual(Array(4).fill('app'));
});

test('a query without a parent keeps its span when it has waited for the connection of a shared transaction', async () => {
  const pool = new Pool({ connectionString: postgres.url, max: 2 });
  onTestFinished(() => pool.end());
  const kafka = createMemoryCluster({ topics: { orders: { partitions: 1 } } });
  const options = { kafka, postgres: pool, schema: 'sharing', telemetry: createTelemetry(everySpan), logger() {} };
  await using sendonce = await createClient(options);
  await sendonce.publish([...'abcdefgh'].map((value) => ({ topic: 'orders', value })));
  await sendonce.idle({ timeoutMs: 60_000 });
  const queries: Promise<unknown>[] = [];
  const job = AsyncResource.bind(() => void queries.push(pool.query("SELECT 'job'")));
  const report = await pool.connect();
  await sendonce.consume({ groupId: 'billing', topics: ['orders'], messagesPerTransaction: 4, handle: () => job() });
  await sendonce.idle({ timeoutMs: 60_000 }).finally(() => report.release());
  await Promise.all(queries);

  expect(spans.ended.filter((span) => textOf(span).includes("'job'"))).toHaveLength(8);
});

test('the queries of a pool’s release listener start no traces after the relay’s polls', async () => {
  const pool = new Pool({ connectionString: postgres.url });
  onTestFinished(() => pool.end());
  pool.on('release', (_, client) => void client.query('RESET app.tenant').catch(() => {}));
  const kafka = createMemoryCluster({ topics: { orders: {} } });
  const options = { kafka, postgres: pool, schema: 'resetting', telemetry: createTelemetry(everySpan), logger() {} };
  await using _sendonce = await inTrace('start-up', () => createClient(options));
  spans.ended.length = 0;
  await furtherRequests(/RESET app/, 5);

  expect(spans.ended.filter((span) => !span.parentSpanContext).map(textOf)).toEqual([]);
});
