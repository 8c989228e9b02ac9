import { AsyncLocalStorage } from 'node:async_hooks';
import { trace } from '@opentelemetry/api';
import { registerInstrumentations } from '@opentelemetry/instrumentation';
import { createClient } from '@sendonce/client';
import { combineConsumerHooks, createConsumer } from '@sendonce/consumer';
import { createDeduplicator, type DedupHooks, memoryStore } from '@sendonce/consumer-dedup';
import { createTelemetry, type Telemetry } from '@sendonce/otel';
import type { OutboxHooks } from '@sendonce/outbox';
import { channelHooks, combineHooks, createProducer, createProducerPool } from '@sendonce/producer-core';
import { startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import pg from 'pg';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { inSpan, observed } from '../src/testkit/observed.testkit.ts';

const postgres = await startPostgres();
const pool = new pg.Pool({ connectionString: postgres.url }).on('error', () => {});
afterAll(() => pool.end().then(() => postgres.close()));

const quiet = { logger() {} };
const newCluster = () => createMemoryCluster({ brokers: 1, topics: { payments: {} } });
const payment = { topic: 'payments', value: '20.00', headers: { 'idempotency-key': 'payment-1' } };
const payments = { groupId: 'ledger', topics: ['payments'], from: 'earliest' } as const;

function enabled(options = {}) {
  const all = observed(options);
  all.telemetry.enable();
  onTestFinished(all.telemetry.disable);
  return all;
}

type Hooks = { readonly [Kind in `${'producer' | 'consumer' | 'dedup'}Hooks`]?: object };

/** Sends one payment through a pool, and handles it with a deduplicator. */
async function pay({ producerHooks, consumerHooks, dedupHooks }: Hooks = {}): Promise<void> {
  const kafka = newCluster();
  const create = () => createProducer({ transport: kafka.transport(), hooks: producerHooks, ...quiet });
  await using producer = createProducerPool({ create, hooks: producerHooks });
  await producer.send(payment);
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger', hooks: dedupHooks, ...quiet });
  const options = { ...payments, transport: kafka.transport(), dedup, hooks: consumerHooks, ...quiet };
  const consumer = await createConsumer({ ...options, commitIntervalMs: 0, handle() {} });
  await kafka.untilConsumed('ledger');
  await consumer.close();
  await dedup.close();
}

const spansOfPayment = ['init_producer_id', 'process payments', 'produce payments', 'send payments'];
const counters = [
  'messaging.client.sent.messages',
  'messaging.client.consumed.messages',
  'sendonce.consumer.dedup.messages',
];

async function expectOnePayment({ spans, collect, telemetry }: ReturnType<typeof observed>): Promise<void> {
  const { sum } = await collect();
  expect(spans.names().toSorted()).toEqual(spansOfPayment);
  expect([counters.map((name) => sum(name)), telemetry.openSpans]).toEqual([[1, 1, 1], 0]);
}

/** Returns new functions that call the hooks, as a program writes them to add its own code. */
const wrapped = (hooks: object): object =>
  Object.fromEntries(Object.entries(hooks).map(([name, hook]) => [name, (...args: unknown[]) => hook(...args)]));

describe('each part is traced once by an enabled telemetry', () => {
  test.each<[string, (telemetry: Telemetry) => Hooks]>([
    ['no hooks', () => ({})],
    ['the same telemetry’s hooks', (telemetry) => telemetry],
    [
      'its hooks, combined with others',
      ({ producerHooks, consumerHooks, dedupHooks }) => ({
        producerHooks: combineHooks(channelHooks(), producerHooks),
        consumerHooks: combineConsumerHooks(consumerHooks, { onEvent() {} }),
        dedupHooks: { ...dedupHooks, onBatchRepeated() {} },
      }),
    ],
    [
      'its hooks, wrapped by hand',
      ({ producerHooks, consumerHooks, dedupHooks }) => ({
        producerHooks: wrapped(producerHooks),
        consumerHooks: wrapped(consumerHooks),
        dedupHooks: wrapped(dedupHooks),
      }),
    ],
    ['only the deduplicator’s hooks', ({ dedupHooks }) => ({ dedupHooks })],
    [
      'the application’s own hooks',
      () => ({
        producerHooks: channelHooks(),
        consumerHooks: { onConsumerStarted: () => ({ onAttempt: () => ({}) }) },
        dedupHooks: { onMessage: () => ({}), onOutcome() {} },
      }),
    ],
    [
      'hooks that throw',
      () => {
        const fail = () => expect.fail();
        return {
          producerHooks: { onRecord: fail, onBatchSettled: fail },
          consumerHooks: { onConsumerStarted: fail },
          dedupHooks: { onMessage: fail, onOutcome: fail, aroundUpkeep: fail },
        };
      },
    ],
  ])('with %s', async (_, hooksOf) => {
    const listed = enabled();
    await pay(hooksOf(listed.telemetry));
    await expectOnePayment(listed);
  });
});

test('another telemetry’s hooks take the place of the enabled one', async () => {
  const [listed, passed] = [enabled(), observed()];
  await pay(passed.telemetry);
  await expectOnePayment(passed);
  expect(listed.spans.started).toBe(0);
});

test('a telemetry applies from the moment that it is listed until it is disabled', async () => {
  const { tracerProvider, spans } = observed();
  const telemetry = createTelemetry();
  telemetry.setTracerProvider(tracerProvider);
  await pay();
  expect(spans.started).toBe(0);

  const unload = registerInstrumentations({ instrumentations: [telemetry], tracerProvider });
  createTelemetry().disable();
  const kafka = newCluster();
  await using early = await createProducer({ transport: kafka.transport(), ...quiet });
  const send = (producer: typeof early) => inSpan(tracerProvider, 'request', () => producer.send(payment));
  await send(early);
  unload();
  await using late = await createProducer({ transport: kafka.transport(), ...quiet });
  await send(early);
  expect(spans.named('send payments')).toHaveLength(1);

  telemetry.enable();
  onTestFinished(telemetry.disable);
  await Promise.all([send(early), send(late)]);
  expect(spans.named('send payments')).toHaveLength(2);
});

test('a pool reports a send that reaches no producer', async () => {
  const { spans } = enabled();
  await using producer = createProducerPool({ create: () => Promise.reject(new Error('Kafka is down.')) });
  await expect(producer.send(payment)).rejects.toMatchObject({ code: 'NO_PRODUCER' });
  expect(spans.names()).toEqual(['send payments']);
});

test('a deduplicator’s own watch of an event works beside the telemetry’s', async () => {
  const { spans } = enabled();
  const tenant = new AsyncLocalStorage<string>();
  const onOutcome = vi.fn();
  const hooks: DedupHooks = { onMessage: () => ({ note: 'own', run: (work) => tenant.run('acme', work), onOutcome }) };
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger', hooks, ...quiet });
  onTestFinished(() => dedup.close());
  const message = { ...payment, partition: 0, offset: 0n };
  const seen: unknown[] = [];
  await dedup.process(message, async () => void seen.push(tenant.getStore(), trace.getActiveSpan()));
  expect(seen).toEqual(['acme', spans.one('process payments')]);
  expect(await dedup.process(message, async () => {})).toMatchObject({ first: { note: 'own' } });
  expect(onOutcome).toHaveBeenCalledTimes(2);
});

const ownOutboxHooks: OutboxHooks = {
  onAdd: ({ headers }) => [...(headers as [string, string][]), ['tenant', 'acme']],
  aroundSend: (_, send) => void send(),
  aroundRelay: (start) => start(),
};

test.for<[string, (telemetry: Telemetry) => object]>([
  ['alone', () => ({})],
  ['passed', (telemetry) => ({ telemetry })],
  ['beside_own_hooks', () => ({ outbox: { hooks: ownOutboxHooks } })],
  ['passed_to_the_outbox', ({ outboxHooks }) => ({ outbox: { hooks: wrapped(outboxHooks) } })],
])('a client’s event has one trace, from its outbox to its call (enabled telemetry: %s)', async ([name, optionsOf]) => {
  const { telemetry, spans, tracerProvider } = enabled({ createSpans: true });
  const kafka = newCluster();
  const options = { kafka, postgres: pool, schema: `listed_${name}`, ...optionsOf(telemetry), ...quiet };
  await using sendonce = await createClient(options);
  await sendonce.consume({ ...payments, handle: (_, { call }) => call('charge', () => {}) });
  await inSpan(tracerProvider, 'request', () => sendonce.publish({ topic: 'payments', value: '20.00' }));
  await sendonce.idle();

  const { traceId } = spans.one('request').spanContext();
  for (const step of ['create payments', 'send payments', 'process payments', 'call charge'])
    expect(spans.one(step).spanContext().traceId, step).toBe(traceId);
  expect(JSON.stringify(kafka.records('payments')[0]!.headers).includes('acme')).toBe(name === 'beside_own_hooks');
});

test('the hidden producer of a client that only reads is not reported', async () => {
  const { collect } = enabled();
  await using _ = await createClient({ kafka: newCluster(), readOnlyKafka: true, ...quiet });
  const { names, sum } = await collect();
  expect(names.filter((name) => name.startsWith('sendonce.producer') && sum(name) > 0)).toEqual([]);
});
