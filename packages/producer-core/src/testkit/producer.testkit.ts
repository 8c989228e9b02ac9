import type { AnyLogger, LogEntry } from '@sendonce/foundation';
import { type Outcome, watch } from '@sendonce/test-services/outcome';
import { onTestFinished } from 'vitest';
import type { Producer } from '../api/abstract-producer.ts';
import type { ProducerEvent } from '../hooks/hooks.ts';
import type { ProducerOptions } from '../options.ts';
import { createProducer } from '../producer/create-producer.ts';
import type { ProducerRecord, RecordMetadata } from '../record/record.ts';
import { createSimulatedRuntime, type SimulatedRuntime } from '../testing/index.ts';
import { ScriptedTransport, type SentRequest } from './scripted-transport.testkit.ts';

export interface Bench {
  readonly runtime: SimulatedRuntime;
  readonly transport: ScriptedTransport;
  readonly producer: Producer;
  readonly events: ProducerEvent[];
}

/** A producer on virtual time, in front of a transport that does what the test says. */
export async function bench(
  options: Partial<ProducerOptions> = {},
  transport: ScriptedTransport = new ScriptedTransport(),
): Promise<Bench> {
  const runtime = createSimulatedRuntime({ seed: 7 });
  const events: ProducerEvent[] = [];
  const creating = createProducer({
    transport,
    runtime,
    logger: { info: () => {}, warn: () => {} },
    ...options,
    hooks: { ...options.hooks, onEvent: options.hooks?.onEvent ?? ((event) => events.push(event)) },
  });
  await runtime.settle();
  const producer = await creating;
  onTestFinished(async () => {
    const closing = producer.close({ timeoutMs: 0 });
    await runtime.advance(1);
    await closing;
  });
  return { runtime, transport, producer, events };
}

/** Like `bench`, but one batch has been acknowledged, so several may be in flight (C7). */
export async function benchWithOpenGate(
  options: Partial<ProducerOptions> = {},
  transport: ScriptedTransport = new ScriptedTransport(),
): Promise<Bench> {
  const opened = await bench(options, transport);
  const { producer, runtime } = opened;
  const sending = producer.send({ topic: 'payments', partition: 0, value: 'first' });
  await runtime.settle();
  transport.only().respond();
  await runtime.runUntilSettled(sending);
  await runtime.settle();
  return opened;
}

/** Sends a record to partition 0 of `payments`, unless `more` names another, without waiting for the outcome. */
export function send({ producer }: Bench, value: string, more: Partial<ProducerRecord> = {}): Outcome<RecordMetadata> {
  return watch(producer.send({ topic: 'payments', partition: 0, value, ...more }));
}

/** Sends the values in one batch, and returns their outcomes and the request, which has no response yet. */
export async function inFlight(
  bench: Bench,
  ...values: string[]
): Promise<{ sends: Outcome<RecordMetadata>[]; request: SentRequest }> {
  const sends = values.map((value) => send(bench, value));
  return { sends, request: await nextRequest(bench) };
}

/** Runs virtual time until the producer sends a request, and returns that. */
export async function nextRequest({ runtime, transport }: Bench): Promise<SentRequest> {
  await runtime.run({ until: () => transport.requests.length > 0, maxSteps: 200 });
  return transport.only();
}

/** Acknowledges every pending and later request. The returned list receives their values. */
export function acknowledgeAll({ transport }: Bench): string[] {
  const values: string[] = [];
  transport.onProduce = (request) => {
    for (const batch of request.batches) values.push(...batch.values);
    request.respond();
  };
  for (const request of transport.take()) transport.onProduce(request);
  return values;
}

/** Makes the producer request a topic's metadata within 100 ms, by sending to a partition that it does not know. */
export async function refreshMetadata(bench: Bench, topic = 'payments'): Promise<void> {
  await bench.runtime.advance(101);
  send(bench, 'no such partition', { topic, partition: 999 });
  await bench.runtime.settle();
}

/** Delays the responses to metadata requests until the returned function is called. */
export function holdMetadata({ transport }: Bench): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  transport.onMetadata = (topics) => promise.then(() => transport.describe(topics));
  return resolve;
}

/** A logger, and the warnings that it has received. */
export function warningLog(): { logger: AnyLogger; warnings: LogEntry[] } {
  const warnings: LogEntry[] = [];
  const logger = (entry: LogEntry): void => {
    if (entry.level === 'warn') warnings.push(entry);
  };
  return { logger, warnings };
}
