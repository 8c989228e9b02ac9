// Own process: KafkaJS's instrumentation patches the library.
import { context, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { KafkaJsInstrumentation } from '@opentelemetry/instrumentation-kafkajs';
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createTelemetry } from '@sendonce/otel';
import original, { type ConsumerRunConfig } from 'kafkajs-original';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { Kafka } from '../src/index.ts';
import { eventually, startCluster } from './cluster.testkit.ts';

context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
const exporter = new InMemorySpanExporter();
const tracerProvider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
createTelemetry({ tracerProvider, propagator: new W3CTraceContextPropagator() }).enable();
beforeEach(() => exporter.reset());

const named = (name: string) => exporter.getFinishedSpans().filter((span) => span.name === name);

/** Sends messages in one trace, and returns its ID and a consumer that has not been started. */
async function send(...values: string[]) {
  const { connect, client } = await startCluster({ ...original, Kafka });
  const producer = await connect();
  const messages = values.map((value) => ({ value, headers: { 'idempotency-key': value } }));
  const traceId = await tracerProvider.getTracer('shop').startActiveSpan('request', async (span) => {
    await producer.send({ topic: 'one', messages });
    return span.spanContext().traceId;
  });
  const consumer = client().consumer({ groupId: 'ledger', maxWaitTimeInMs: 20, retry: { initialRetryTime: 5 } });
  onTestFinished(() => consumer.disconnect());
  await consumer.subscribe({ topic: 'one', fromBeginning: true });
  return { traceId, consumer };
}

test('an enabled telemetry traces a send, and each attempt of eachMessage', async () => {
  const { traceId, consumer } = await send('a');
  const active: unknown[] = [];
  await consumer.run({
    async eachMessage() {
      if (active.push(trace.getActiveSpan()) === 1)
        throw Object.assign(new Error('no such account'), { code: 'NO_ACCOUNT' });
    },
  });
  await eventually(() => named('process one')).toHaveLength(2);

  expect(active).toEqual(named('process one'));
  expect([...named('send one'), ...named('process one')].map((span) => span.spanContext().traceId)).toEqual(
    Array(3).fill(traceId),
  );
  expect(named('process one').map(({ attributes }) => attributes)).toMatchObject([
    { 'messaging.consumer.group.name': 'ledger', 'sendonce.attempt': 1, 'error.type': 'NO_ACCOUNT' },
    { 'sendonce.attempt': 2, 'sendonce.retried': true },
  ]);
});

test.each(['eachMessage', 'eachBatch'] as const)('a traced %s can await the stop of its consumer', async (handler) => {
  const { consumer } = await send('a', 'b');
  await new Promise<void>((resolve) => {
    const stop = async (): Promise<void> => resolve(await consumer.stop());
    void consumer.run({ [handler]: stop } satisfies ConsumerRunConfig);
  });
  const counts = () => [named('process one').length, named('process_batch one').length];
  await eventually(counts).toEqual(handler === 'eachBatch' ? [2, 1] : [1, 0]);
});

test('a deduplicator adds its outcome to the consumer’s span', async () => {
  const { consumer } = await send('a', 'a');
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger', logger() {} });
  onTestFinished(() => dedup.close());
  await consumer.run({ eachMessage: dedup.eachMessage(async () => {}) });
  const outcomes = () => named('process one').map(({ attributes }) => attributes['sendonce.dedup.outcome']);
  await eventually(outcomes).toEqual(['processed', 'duplicate']);
});

test('under KafkaJS’s instrumentation, only that traces', async () => {
  const instrumentation = new KafkaJsInstrumentation();
  instrumentation.setTracerProvider(tracerProvider);
  const [definition] = instrumentation.getModuleDefinitions();
  definition!.patch!(original);
  onTestFinished(() => definition!.unpatch!(original));
  const { consumer } = await send('a');
  await consumer.run({ async eachMessage() {} });
  await eventually(() => named('process one')).toHaveLength(1);
  await consumer.disconnect();

  const scopes = exporter.getFinishedSpans().map(({ instrumentationScope }) => instrumentationScope.name);
  expect(scopes).toEqual(Array(2).fill('@opentelemetry/instrumentation-kafkajs'));
});
