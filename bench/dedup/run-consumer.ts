/** One subject of consumers.ts. Between its turns, its handlers wait. */
import { randomUUID } from 'node:crypto';
import { context } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { MeterProvider, PeriodicExportingMetricReader } from '@opentelemetry/sdk-metrics';
import { BatchSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { createClient } from '@sendonce/client';
import { createTelemetry } from '@sendonce/otel';
import { Redis } from 'ioredis';
import { Kafka, type KafkaMessage, logLevel } from 'kafkajs';
import { orderSchema } from '../payments/order.ts';
import { serveTurns } from '../side-by-side/turns.ts';

export type Subject = 'by hand' | 'sendonce' | 'with telemetry';
export type Mode = 'single' | 'concurrent' | 'batch' | 'marks';

export interface Setup {
  readonly subject: Subject;
  readonly mode: Mode;
  readonly brokers: readonly string[];
  readonly topic: string;
  readonly partitions: number;
  readonly redisUrl: string;
  /** Whether each value is parsed, and validated as an order. */
  readonly hasSchema: boolean;
  /** Where each handler sends a request, or `null` for a handler that does nothing. */
  readonly providerUrl: string | null;
}

export interface Turn {
  readonly events: number;
  readonly ms: number;
  readonly cpuMicros: number;
}

const setup = JSON.parse(process.argv[2]!) as Setup;
const { subject, mode, brokers, topic, partitions, redisUrl, hasSchema, providerUrl } = setup;
const [leaseMs, retentionMs, batchSize] = [30_000, 7 * 86_400_000, 500];
const concurrency = mode === 'concurrent' ? 32 : 1;
const groupId = randomUUID().slice(0, 8);
const redis = new Redis(redisUrl);

let eventsLeft = 0;
let nextTurn = Promise.withResolvers<void>();
let endOfTurn = Promise.withResolvers<void>();
let openRequests = 0;

/** The handler. It returns a promise only if it makes a request, or must wait for a turn. */
function handle(events: number): Promise<void> | undefined {
  if (eventsLeft <= 0) return nextTurn.promise.then(() => handle(events));
  eventsLeft -= events;
  if (providerUrl !== null) return request(providerUrl);
  if (eventsLeft <= 0) endOfTurn.resolve();
  return undefined;
}

async function request(url: string): Promise<void> {
  openRequests++;
  await (await fetch(url, { method: 'POST', body: '{}' })).text();
  if (--openRequests === 0 && eventsLeft <= 0) endOfTurn.resolve();
}

async function takeTurn(events: number): Promise<Turn> {
  const [startMs, startCpu] = [performance.now(), process.cpuUsage()];
  eventsLeft = events;
  nextTurn.resolve();
  [nextTurn, endOfTurn] = [Promise.withResolvers(), Promise.withResolvers()];
  await endOfTurn.promise;
  // The last marks, and the claims of the handlers that now wait, belong to this turn. Redis responds in order.
  for (let roundTrip = 0; roundTrip < 3; roundTrip++) await redis.ping();
  const { user, system } = process.cpuUsage(startCpu);
  return { events: events - eventsLeft, ms: performance.now() - startMs, cpuMicros: user + system };
}

const keyOf = ({ headers }: KafkaMessage): string => `${groupId}:${headers!['idempotency-key']}`;

/** Events with the same record key stay in order, as with sendonce's `concurrency`. */
async function eachByHand(messages: readonly KafkaMessage[]): Promise<void> {
  const queues = concurrency === 1 ? [messages].values() : Map.groupBy(messages, ({ key }) => String(key)).values();
  const work = async (): Promise<void> => {
    for (const queue of queues)
      for (const message of queue) {
        if (hasSchema) orderSchema.parse(JSON.parse(String(message.value)));
        const key = keyOf(message);
        if ((await redis.set(key, 0, 'PX', leaseMs, 'NX')) === null) continue;
        await handle(1);
        await redis.set(key, 1, 'PX', retentionMs);
      }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
}

async function batchesByHand(messages: readonly KafkaMessage[]): Promise<void> {
  for (let from = 0; from < messages.length; from += batchSize) {
    const keys = messages.slice(from, from + batchSize).map(keyOf);
    const claims = await redis.pipeline(keys.map((key) => ['set', key, 0, 'PX', leaseMs, 'NX'])).exec();
    const fresh = keys.filter((_, index) => claims![index]![1] !== null);
    await handle(fresh.length);
    await redis.pipeline(fresh.map((key) => ['set', key, 1, 'PX', retentionMs])).exec();
  }
}

async function startByHand(): Promise<void> {
  // kafkajs sends no heartbeats during a batch, which here can span several turns.
  const timeouts = { sessionTimeout: 600_000, rebalanceTimeout: 600_000 };
  const consumer = new Kafka({ brokers: [...brokers], logLevel: logLevel.NOTHING }).consumer({ groupId, ...timeouts });
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    partitionsConsumedConcurrently: partitions,
    eachBatch: ({ batch }) => (mode === 'batch' ? batchesByHand : eachByHand)(batch.messages),
  });
}

/** Traces and metrics with the default options, whose exporters discard what they get. */
function startTelemetry(): ReturnType<typeof createTelemetry> {
  const exporter = {
    export: (_: unknown, done: (result: { code: 0 }) => void) => done({ code: 0 }),
    forceFlush: async () => {},
    shutdown: async () => {},
  };
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  return createTelemetry({
    tracerProvider: new TracerProvider({ spanProcessors: [new BatchSpanProcessor({ exporter })] }),
    meterProvider: new MeterProvider({ readers: [new PeriodicExportingMetricReader({ exporter })] }),
    propagator: new W3CTraceContextPropagator(),
  });
}

async function startSendonce(): Promise<void> {
  const telemetry = subject === 'with telemetry' ? startTelemetry() : undefined;
  const sendonce = await createClient({ kafka: { brokers }, redis, telemetry, logger: () => {} });
  const subscription = { groupId, topics: [topic], from: 'earliest' as const };
  if (mode === 'batch') await sendonce.consume({ ...subscription, handleBatch: (events) => handle(events.length) });
  else if (mode === 'marks')
    await sendonce.consume({
      ...subscription,
      maxBatchMessages: 100,
      async handleBatch(events, { markDone }) {
        for (const event of events) {
          await handle(1);
          await markDone(event);
        }
      },
    });
  else if (hasSchema)
    await sendonce.consume({ ...subscription, concurrency, decode: orderSchema, handle: () => handle(1) });
  else await sendonce.consume({ ...subscription, concurrency, handle: () => handle(1) });
}

await (subject === 'by hand' ? startByHand() : startSendonce());
await serveTurns(takeTurn);
