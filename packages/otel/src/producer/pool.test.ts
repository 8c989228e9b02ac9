import { context } from '@opentelemetry/api';
import { createClient } from '@sendonce/client';
import { createProducer, createProducerPool, type ProducerPoolOptions } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { watch } from '@sendonce/test-services/outcome';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, onTestFinished, test } from 'vitest';
import { hasFailed, inSpan, isChildOf, observed, unsampledContext, withBaggage } from '../testkit/observed.testkit.ts';

const payment = { topic: 'payments', key: 'account-7', value: '20.00 EUR' };
const requests = ['first', 'second', 'third'];
const neverCreates = { create: () => new Promise<never>(() => {}), maxBlockMs: 500 };

function coldPool(options: Partial<ProducerPoolOptions> = {}) {
  const runtime = createSimulatedRuntime({ seed: 5 });
  const all = observed({ clock: () => runtime.wallClockMs(), keyAttribute: 'text' });
  const cluster = createMemoryCluster({ runtime, brokers: 1, topics: { payments: {} } });
  const hooks = all.telemetry.producerHooks;
  const logger = { info: () => {}, warn: () => {} };
  const create = () => createProducer({ transport: cluster.transport(), runtime, hooks, logger });
  const pool = createProducerPool({ create, hooks, runtime, ...options });
  onTestFinished(() => runtime.runUntilSettled(pool.close({ timeoutMs: 0 })));
  return { ...all, runtime, cluster, pool };
}

test('C17: when sends wait for a producer pool to create its producer, each record still carries the trace and baggage of its own caller', async () => {
  const { pool, runtime, cluster, spans, tracerProvider } = coldPool();
  const send = (tenant: string) =>
    context.with(withBaggage(context.active(), { tenant }), () => pool.send({ ...payment, value: tenant }));
  await runtime.runUntilSettled(Promise.all(requests.map((name) => inSpan(tracerProvider, name, () => send(name)))));
  expect(cluster.records('payments')).toMatchObject(
    requests.map((name) => ({
      value: name,
      headers: {
        baggage: `tenant=${name}`,
        traceparent: expect.stringContaining(spans.one(name).spanContext().traceId),
      },
    })),
  );
});

test('sends that fail because a producer pool cannot create a producer get a span in their caller’s trace, and are counted as errors', async () => {
  const { pool, runtime, cluster, spans, tracerProvider, collect, telemetry } = coldPool();
  cluster.broker(1).kill();
  for (const name of requests) watch(inSpan(tracerProvider, name, () => pool.send(payment)));
  watch(context.with(unsampledContext(), () => pool.sendBatch([payment, payment])));
  await runtime.advance(1_000);
  const sends = spans.named('send payments');
  expect(sends.map((send, index) => isChildOf(send, spans.one(requests[index]!)) && hasFailed(send))).toEqual([
    true,
    true,
    true,
  ]);
  expect(sends[0]!.attributes).toEqual({
    'messaging.system.name': 'kafka',
    'messaging.system': 'kafka',
    'messaging.operation.name': 'send',
    'messaging.operation.type': 'send',
    'messaging.destination.name': 'payments',
    'kafka.message.key': 'account-7',
    'error.type': 'NO_PRODUCER',
    'sendonce.last_error.type': 'NO_BROKER',
    'sendonce.fate': 'not-stored',
  });
  const { sum } = await collect();
  const labels = { 'messaging.destination.name': 'payments', 'error.type': 'NO_PRODUCER' };
  expect(sum('messaging.client.sent.messages', labels)).toBe(5);
  expect(sum('sendonce.producer.record.errors', { ...labels, 'sendonce.fate': 'not-stored' })).toBe(5);
  expect(telemetry.openSpans).toBe(0);
});

test('when a send times out waiting for a producer pool to create a producer, the send’s span covers the whole wait', async () => {
  const { pool, runtime, spans } = coldPool(neverCreates);
  watch(pool.send(payment));
  await runtime.advance(1_000);
  expect(spans.one('send payments').duration).toEqual([0, 500e6]);
});

test('each send that a producer pool rejects counts once in the record.errors metric, but a failed partitionFor() does not count', async () => {
  const { pool, runtime, spans, collect } = coldPool(neverCreates);
  expect(() => pool.enqueue(payment)).toThrow('No producer is ready');
  watch(pool.send({ ...payment, value: 7 as never }));
  const abort = new AbortController();
  watch(pool.send(payment, { signal: abort.signal }));
  abort.abort();
  watch(pool.send(payment));
  watch(Promise.resolve(pool.partitionFor(payment)));
  await runtime.runUntilSettled(pool.close({ timeoutMs: 0 }));
  watch(pool.send(payment));
  expect(() => pool.enqueue(payment)).toThrow('The pool is closed');
  const { points } = await collect();
  expect(
    points('sendonce.producer.record.errors').map(({ attributes, value }) => [attributes['error.type'], value]),
  ).toEqual(
    expect.arrayContaining([
      ['BUFFER_FULL', 1],
      ['CONFIG', 1],
      ['AbortError', 1],
      ['PRODUCER_CLOSED', 3],
    ]),
  );
  expect(spans.named('send payments').filter(hasFailed)).toHaveLength(5);
});

test('when the broker rejects a record sent through a producer pool, the send gets one span and counts as one error, not two', async () => {
  const { pool, runtime, cluster, spans, collect } = coldPool();
  cluster.faults.injectError(87, {}); // INVALID_RECORD
  await expect(runtime.runUntilSettled(pool.send(payment))).rejects.toMatchObject({ code: 'REFUSED' });
  expect(spans.named('send payments')).toHaveLength(1);
  expect((await collect()).sum('sendonce.producer.record.errors')).toBe(1);
});

test('when producer.send() is called on a closed client, the client’s telemetry records a failed span and counts an error', async () => {
  const { telemetry, spans, collect } = observed();
  const sendonce = await createClient({ kafka: createMemoryCluster(), telemetry, logger() {} });
  await sendonce.close();
  await expect(sendonce.producer.send(payment)).rejects.toMatchObject({ code: 'PRODUCER_CLOSED' });
  expect(hasFailed(spans.one('send payments'))).toBe(true);
  expect((await collect()).sum('sendonce.producer.record.errors')).toBe(1);
});
