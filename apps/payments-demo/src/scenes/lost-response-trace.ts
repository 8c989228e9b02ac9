import { createNoopMeter, type TracerProvider } from '@opentelemetry/api';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { createConsumer } from '@sendonce/consumer';
import { createTelemetry } from '@sendonce/otel';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { startPrivateSdk } from '../spans/private-sdk.ts';
import { SpanList } from '../spans/span-list.ts';
import { waterfallRows } from '../spans/waterfall-rows.ts';
import { payment, topic } from './payments.ts';
import { retire } from './retire.ts';
import type { Stage } from './stage.ts';

// These times keep the shortest span visible beside the timeout.
const latencyMs = 25;
const requestTimeoutMs = 1_000;
const handlerMs = 150;
/** By then the consumer has joined its group, and waits for records. */
const joiningMs = 10_000;

/** Loses one response with telemetry on, and draws the spans that the SDK has recorded. */
export async function lostResponseTrace(stage: Stage): Promise<void> {
  stage.say(
    'Finally, this is the trace of a lost response: real spans from @opentelemetry/sdk-node, on simulated time. ' +
      'The first attempt stores the payment in the topic “payments”, so a consumer handles it before the retry.',
  );
  const ended = new SpanList();
  await using sdk = startPrivateSdk('payments-demo', ended);
  await stage.runtime.runUntilSettled(loseResponse(stage, sdk.tracerProvider));

  const send = ended.spans.find(({ name }) => name === `send ${topic}`);
  const rows = send === undefined ? [] : waterfallRows(send, ended.spans);
  stage.waterfall(rows);
  const outcomesOf = (operation: string): string[] =>
    rows.filter(({ name }) => name === `${operation} ${topic}`).map(({ hasFailed }) => (hasFailed ? 'failed' : 'ok'));
  stage.checkEqual(
    'one trace has the failed attempt, the retry and the handler, which ran once',
    { attempts: outcomesOf('attempt'), handlers: outcomesOf('process') },
    { attempts: ['failed', 'ok'], handlers: ['ok'] },
  );
}

async function loseResponse(stage: Stage, tracerProvider: TracerProvider): Promise<void> {
  const { runtime } = stage;
  const { producerHooks, consumerHooks } = createTelemetry({
    tracerProvider,
    // The global meter provider could belong to a preloaded SDK, which would export the metrics.
    meterProvider: { getMeter: createNoopMeter },
    propagator: new W3CTraceContextPropagator(),
    clock: () => runtime.monotonicMs(),
  });
  const cluster = createMemoryCluster({ runtime, topics: { [topic]: {} }, latencyMs });
  const consumer = await createConsumer({
    transport: cluster.transport(),
    runtime,
    groupId: 'ledger',
    topics: [topic],
    hooks: consumerHooks,
    handle: () => stage.wait(handlerMs),
  });
  const producer = await createProducer({
    transport: cluster.transport(),
    runtime,
    requestTimeoutMs,
    hooks: producerHooks,
  });
  await stage.wait(joiningMs);

  cluster.faults.loseReply({ topic });
  await producer.send(payment(0));
  await consumer.close();
  await retire(stage, producer);
}
