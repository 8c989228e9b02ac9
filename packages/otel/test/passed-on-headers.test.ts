import { context, propagation, ROOT_CONTEXT, trace } from '@opentelemetry/api';
import type { ReadableSpan } from '@opentelemetry/sdk-trace';
import { type ClientOptions, createClient, UnprocessableError } from '@sendonce/client';
import { createConsumer } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer, forwarded, type RecordBytes, type RecordHeaders } from '@sendonce/producer-core';
import { startPostgres, startRedis } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { TelemetryOptions } from '../src/options.ts';
import { inSpan, observed, withBaggage } from '../src/testkit/observed.testkit.ts';

type Pairs = readonly (readonly [string, RecordBytes])[];

const logger = (): void => {};
const pollOptions = { timeout: 60_000, interval: 10 };
const copies: [string, (headers: Pairs) => RecordHeaders][] = [
  ['bytes', (headers) => [...headers]],
  ['text', (headers) => Object.fromEntries(headers.map(([name, value]) => [name, String(value)]))],
];

let postgres: Awaited<ReturnType<typeof startPostgres>>;
let redis: Awaited<ReturnType<typeof startRedis>>;
let runs = 0;
beforeAll(async () => {
  [postgres, redis] = await Promise.all([startPostgres(), startRedis()]);
});
afterAll(() => Promise.all([postgres.close(), redis.close()]));

function traced(options: TelemetryOptions = {}) {
  const all = observed(options);
  const kafka = createMemoryCluster({ topics: { orders: {}, invoices: {}, dead: {} } });
  const withId = (id: string | undefined) => all.spans.ended.find((span) => span.spanContext().spanId === id);
  const pathTo = (span: ReadableSpan | undefined): string[] =>
    span === undefined ? [] : [...pathTo(withId(span.parentSpanContext?.spanId)), span.name];
  /** For each record of the topic, the spans from which a consumer's span would descend, apart from those of sending. */
  const paths = (topic = 'invoices') =>
    kafka
      .records(topic)
      .map(({ headers }) => pathTo(withId(String(headers.traceparent).split('-')[2])))
      .map((path) => path.filter((name) => !name.startsWith('send ')).join(' > '));
  return { ...all, kafka, paths, groupId: `passed_on_${process.pid}_${++runs}` };
}

const stores: [string, (name: string) => Partial<ClientOptions>][] = [
  ['no store', () => ({})],
  [
    'Postgres',
    (schema) => {
      const pool = new pg.Pool({ connectionString: postgres.url });
      onTestFinished(() => pool.end());
      return { postgres: pool, schema };
    },
  ],
  [
    'Redis',
    () => {
      const client = new Redis(redis.url);
      onTestFinished(() => client.disconnect());
      return { redis: client };
    },
  ],
];

describe.each(stores)('a client with %s', (_, storeOf) => {
  async function started(requests: readonly string[]) {
    const all = traced();
    const { kafka, telemetry, tracerProvider, groupId } = all;
    const sendonce = await createClient({ kafka, telemetry, logger, ...storeOf(groupId) });
    onTestFinished(() => sendonce.close());
    for (const name of requests) {
      const publish = () => sendonce.publish({ topic: 'orders', value: name, headers: { 'correlation-id': name } });
      await inSpan(tracerProvider, name, publish);
    }
    await sendonce.idle();
    return { ...all, sendonce };
  }

  test.each(copies)('stays in the trace if its handler passes on the headers as %s', async (_, copy) => {
    const { sendonce, groupId, kafka, paths } = await started(['request']);
    await sendonce.consume({
      groupId,
      topics: ['orders'],
      handle: ({ headers }, { publish }) => publish({ topic: 'invoices', value: 'invoice', headers: copy(headers) }),
    });
    await expect.poll(() => paths(), pollOptions).toEqual(['request > process orders']);
    expect(String(kafka.records('invoices')[0]!.headers['correlation-id'])).toBe('request');
  });

  test('continues each event’s own trace if a batch handler passes on its headers', async () => {
    const { sendonce, groupId, paths, spans } = await started(['first', 'second']);
    await sendonce.consume({
      groupId,
      topics: ['orders'],
      async handleBatch(messages, { publish }) {
        for (const message of messages)
          await publish({ topic: 'invoices', key: 'a', value: message.value, headers: message.headers }, { message });
      },
    });
    await expect.poll(() => paths(), pollOptions).toEqual(['first > process orders', 'second > process orders']);
    expect(spans.names()).toContain('process_batch orders');
  });

  test('leaves a dead letter the trace context of its event', async () => {
    const { sendonce, groupId, kafka, paths } = await started(['request']);
    const handle = () => Promise.reject(new UnprocessableError('The total is negative.'));
    await sendonce.consume({ groupId, topics: ['orders'], deadLetterTopic: 'dead', handle });
    await expect.poll(() => paths('dead'), pollOptions).toEqual(['request']);
    expect(kafka.records('dead')[0]!.headers.traceparent).toEqual(kafka.records('orders')[0]!.headers.traceparent);
  });
});

describe('the parts alone', () => {
  async function started(requests: readonly string[] = ['request'], options: TelemetryOptions = {}) {
    const all = traced(options);
    const { kafka, telemetry, tracerProvider, groupId } = all;
    const producer = await createProducer({ transport: kafka.transport(), hooks: telemetry.producerHooks, logger });
    onTestFinished(() => producer.close());
    for (const name of requests) {
      const send = () => producer.send({ topic: 'orders', value: name, headers: { 'idempotency-key': name } });
      await inSpan(tracerProvider, name, () => context.with(withBaggage(context.active(), { tenant: 'acme' }), send));
    }
    const messages = kafka.records('orders').map(({ value, headers }, offset) => ({
      topic: 'orders',
      partition: 0,
      offset: String(offset),
      value,
      headers: Object.entries(headers).map(([name, text]) => [name, Buffer.from(String(text))] as [string, Buffer]),
    }));
    const passOn = (headers: RecordHeaders) => producer.send({ topic: 'invoices', value: 'invoice', headers });
    const consume = async (handle: (headers: Pairs) => Promise<unknown>) => {
      const consumer = await createConsumer({
        transport: kafka.transport(),
        groupId,
        topics: ['orders'],
        hooks: telemetry.consumerHooks,
        logger,
        handle: async ({ headers }) => void (await handle(headers)),
      });
      onTestFinished(() => consumer.close());
      await expect.poll(() => all.spans.names(), pollOptions).toContain('process orders');
    };
    const dedup = createDeduplicator({ store: memoryStore(), namespace: groupId, hooks: telemetry.dedupHooks });
    return { ...all, producer, messages, passOn, consume, dedup };
  }

  test.each(copies)('a consumer’s handler that sends the headers as %s stays in the trace', async (_, copy) => {
    const { consume, passOn, paths, tracerProvider } = await started();
    const tracer = tracerProvider.getTracer('billing');
    await consume((headers) => tracer.startActiveSpan('bill', (span) => passOn(copy(headers)).then(() => span.end())));
    expect(paths()).toEqual(['request > process orders > bill']);
  });

  test.each(copies)('a deduplicator’s handler that sends the headers as %s stays in the trace', async (_, copy) => {
    const { dedup, messages, passOn, paths } = await started();
    await dedup.process(messages[0]!, ({ headers }) => passOn(copy(headers)));
    expect(paths()).toEqual(['request > process orders']);
  });

  test('a deduplicator’s batch handler, which runs in no span, continues each event’s trace', async () => {
    const { dedup, messages, passOn, paths } = await started(['first', 'second'], { rootSpansPerSecond: 0 });
    await dedup.processBatch(messages, () => Promise.all(messages.map(({ headers }) => passOn(headers))));
    expect(paths()).toEqual(['first > process orders', 'second > process orders']);
  });

  test('under another library’s consumer, copied bytes are replaced, and the caller’s own text is kept', async () => {
    const { messages, passOn, paths, spans, tracerProvider } = await started();
    const { headers } = messages[0]!;
    const received = trace.setSpanContext(ROOT_CONTEXT, spans.one('send orders').spanContext());
    await tracerProvider.getTracer('other').startActiveSpan('consume', {}, received, async (span) => {
      for (const [, copy] of copies) await passOn(copy(headers));
      span.end();
    });
    expect(paths()).toEqual(['request > consume', 'request']);
  });

  test('a handler’s forwarded record, and a context that is not its event’s, are kept', async () => {
    const { consume, producer, passOn, kafka } = await started();
    const other = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
    await consume(async (headers) => {
      await producer.send(forwarded({ topic: 'invoices', value: null, headers }));
      await passOn({ traceparent: Buffer.from(other) });
    });
    const [incoming, ...sent] = ['orders', 'invoices'].flatMap((topic) => kafka.records(topic));
    expect(sent.map(({ headers }) => String(headers.traceparent))).toEqual([`${incoming!.headers.traceparent}`, other]);
  });

  test('the copied baggage is sent together with the handler’s', async () => {
    const { consume, passOn, kafka } = await started();
    await consume((headers) =>
      context.with(withBaggage(propagation.deleteBaggage(context.active()), { plan: 'gold' }), () => passOn(headers)),
    );
    expect(String(kafka.records('invoices')[0]!.headers.baggage)).toBe('tenant=acme,plan=gold');
  });
});

test('the outbox and tracing leave a record in the partition that partitionFor names', async () => {
  const { telemetry, tracerProvider, groupId } = traced();
  const kafka = createMemoryCluster({ topics: { orders: { partitions: 4 } } });
  const sendonce = await createClient({
    kafka,
    telemetry,
    logger,
    producer: { partitioner: ({ headers }, count) => Number(Object(headers).tenant ?? 0) % count },
    ...stores[1]![1](groupId),
  });
  onTestFinished(() => sendonce.close());
  const record = { topic: 'orders', value: 'placed', headers: { tenant: '7' } };
  await inSpan(tracerProvider, 'request', () =>
    Promise.all([sendonce.publish(record), sendonce.producer.send(record)]),
  );
  await sendonce.idle();
  expect(await sendonce.producer.partitionFor(record)).toBe(3);
  expect(kafka.records('orders').map(({ partition }) => partition)).toEqual([3, 3]);
});
