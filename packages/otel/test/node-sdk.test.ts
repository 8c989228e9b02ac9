// Own process: the SDK patches Node’s modules.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { context, propagation, ROOT_CONTEXT, SpanKind, trace } from '@opentelemetry/api';
import { NodeSDK } from '@opentelemetry/sdk-node';
import {
  type ConsumerMessage,
  type ConsumerOptions,
  createConsumer,
  type FailurePolicy,
  type OffsetTransaction,
  replayDeadLetters,
  retryTopicsThenDeadLetter,
} from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createTelemetry } from '@sendonce/otel';
import { createProducer, type Producer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { collectFrom, hasFailed, isChildOf, PulledReader, SpanKeeper } from '../src/testkit/observed.testkit.ts';

const spans = new SpanKeeper();
const reader = new PulledReader();
// Each signal has its own sink, so that the SDK sets up none of its default exporters.
const sdk = new NodeSDK({
  autoDetectResources: false,
  spanProcessors: [spans],
  metricReaders: [reader],
  logRecordProcessors: [],
});
const telemetry = createTelemetry();
const application = trace.getTracer('application');
const logger = { info: () => {}, warn: () => {} };

beforeAll(() => sdk.start());
afterAll(() => sdk.shutdown());

/** A service that sends each request's body as a payment. Returns its URL. */
async function serve(producer: Producer): Promise<string> {
  const server = createServer((request, response) => {
    const parent = propagation.extract(ROOT_CONTEXT, request.headers);
    void application.startActiveSpan('POST /payments', { kind: SpanKind.SERVER }, parent, async (span) => {
      const value = Buffer.concat(await request.toArray());
      await producer.send({ topic: 'payments', value, headers: { 'idempotency-key': value } });
      span.end();
      response.writeHead(202, { connection: 'close' }).end();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server[Symbol.asyncDispose]());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/payments`;
}

interface Form {
  readonly isBatch?: boolean;
  readonly hasDedup?: boolean;
  readonly hasTransactions?: boolean;
  readonly concurrency?: number;
}

test.for<[string, Form]>([
  ['plain', {}],
  ['concurrent', { concurrency: 4 }],
  ['deduplicated', { hasDedup: true }],
  ['transactional', { hasTransactions: true }],
  ['batch', { isBatch: true }],
  ['deduplicated-batch', { isBatch: true, hasDedup: true }],
  ['transactional-batch', { isBatch: true, hasTransactions: true }],
])(
  'an event stays in the trace of the HTTP request that sent it, through retries, the dead-letter topic and a replay (kind of consumer: %s)',
  async ([groupId, form]) => {
    spans.ended.length = 0;
    const cluster = createMemoryCluster({ topics: { payments: {}, retry: {}, failed: {} } });
    const connected = () => ({ transport: cluster.transport(), logger });
    const traced = () => ({ ...connected(), hooks: telemetry.producerHooks });
    await using producer = await createProducer(traced());
    await using transactions = await createProducer({ ...traced(), transactionalId: 'ledger' });
    await using replaying = await createProducer({ ...traced(), transactionalId: 'replay' });

    const traceId = 'ab'.repeat(16);
    const headers = { traceparent: `00-${traceId}-${'cd'.repeat(8)}-01`, baggage: 'tenant=acme' };
    expect((await fetch(await serve(producer), { method: 'POST', headers, body: 'payment-17' })).status).toBe(202);

    const seen: unknown[] = [];
    const [deadLettered, handled] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const handle = async (message: ConsumerMessage): Promise<void> => {
      await Promise.resolve();
      seen.push([
        trace.getActiveSpan()?.spanContext().traceId,
        propagation.getBaggage(context.active())?.getEntry('tenant')?.value,
      ]);
      if (message.headers.get('returned-times') === undefined) throw new RangeError('no such account');
      handled.resolve();
    };
    const moving = retryTopicsThenDeadLetter({ producer, delays: [{ topic: 'retry', afterMs: 1 }], topic: 'failed' });
    const retryOnce: FailurePolicy = (failure) =>
      failure.attempt === 1
        ? { outcome: 'retry', afterMs: 1 }
        : moving({ ...failure, attempt: failure.message.topic === 'retry' ? 2 : 1 });
    const options: ConsumerOptions<unknown, unknown, OffsetTransaction> = {
      ...connected(),
      groupId,
      topics: ['payments'],
      ...(form.isBatch ? { handleBatch: ([message]) => handle(message!) } : { handle }),
      concurrency: form.concurrency,
      dedup: form.hasDedup
        ? createDeduplicator({ store: memoryStore(), namespace: 'ledger', hooks: telemetry.dedupHooks })
        : undefined,
      transactions: form.hasTransactions ? transactions : undefined,
      onFailure: Object.assign(retryOnce, { delays: moving.delays }),
      hooks: { ...telemetry.consumerHooks, onEvent: ({ type }) => type === 'message-parked' && deadLettered.resolve() },
    };
    await using consumer = await application.startActiveSpan('bootstrap', async (span) => {
      const created = await createConsumer(options);
      await created.ready();
      span.end();
      return created;
    });
    await deadLettered.promise;
    await replayDeadLetters({ ...connected(), producer: replaying, topic: 'failed' });
    await handled.promise;
    await consumer.close();

    expect(seen).toEqual(Array(4).fill([traceId, 'acme']));
    const attempts = spans.ended.filter(({ kind }) => kind === SpanKind.CONSUMER);
    expect(attempts.map((span) => [span.name, span.spanContext().traceId, hasFailed(span)])).toEqual([
      ['process payments', traceId, true],
      ['process payments', traceId, true],
      ['process retry', traceId, true],
      ['process payments', traceId, false],
    ]);
    expect(attempts[1]!.attributes).toMatchObject({
      'messaging.consumer.group.name': groupId,
      'sendonce.attempt': 2,
      'error.type': 'RangeError',
    });
    const [sent] = spans.named('send payments');
    expect(isChildOf(sent!, spans.one('POST /payments'))).toBe(true);
    expect(attempts.every((span) => isChildOf(span, sent!))).toBe(true);
    for (const name of ['send retry', 'send failed']) expect(spans.one(name).spanContext().traceId, name).toBe(traceId);
    const bootstrap = spans.one('bootstrap').spanContext().traceId;
    expect(spans.ended.filter((span) => span.spanContext().traceId === bootstrap)).toHaveLength(1);

    const { sum } = await collectFrom(reader);
    const counted = [
      'messaging.client.consumed.messages',
      'sendonce.consumer.retries',
      'sendonce.consumer.dead_letters',
    ];
    expect(counted.map((name) => sum(name, { 'messaging.consumer.group.name': groupId }))).toEqual([4, 2, 1]);
    expect(sum('messaging.client.consumed.messages', { 'messaging.consumer.group.name': undefined })).toBe(0);
  },
);
