import { context, ROOT_CONTEXT, trace } from '@opentelemetry/api';
import type { ReadableSpan } from '@opentelemetry/sdk-trace';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { bench, hasFailed, inSpan, isChildOf, linksTo } from '../testkit/observed.testkit.ts';

const payment = { topic: 'payments', key: 'account-7', value: '20.00 EUR' };

const byAttempt = (spans: readonly ReadableSpan[]): ReadableSpan[] =>
  spans.toSorted((a, b) => Number(a.attributes['sendonce.attempt']) - Number(b.attributes['sendonce.attempt']));
const eventsOf = ({ events }: ReadableSpan) => events.map(({ name, attributes }) => [name, attributes]);

describe('spans of a send', () => {
  test('a send that succeeds at once has a send span with a produce span below it, and no attempt span', async () => {
    const { producer, runtime, spans, tracerProvider } = await bench();
    const sent = watch(inSpan(tracerProvider, 'POST /pay', () => producer.send(payment)));
    await runtime.advance(100);
    expect(sent.value).toBeDefined();
    const message = spans.one('send payments');
    const batch = spans.one('produce payments');
    expect(isChildOf(message, spans.one('POST /pay'))).toBe(true);
    expect(isChildOf(batch, message)).toBe(true);
    expect(spans.named('attempt payments')).toEqual([]);
    expect([message, batch].map(hasFailed)).toEqual([false, false]);
    const where = { 'kafka.cluster.id': expect.any(String), 'server.address': 'memory', 'server.port': 9092 };
    expect(message.attributes).toEqual({
      'messaging.system.name': 'kafka',
      'messaging.system': 'kafka',
      'messaging.operation.name': 'send',
      'messaging.operation.type': 'send',
      'messaging.destination.name': 'payments',
      'messaging.destination.partition.id': '0',
      'messaging.client.id': 'payments-api',
      ...where,
      'kafka.offset': 0,
      'sendonce.attempts': 1,
      'sendonce.retried': false,
      'sendonce.duplicate': 'none',
      'sendonce.queue_ms': 0,
    });
    expect(batch.attributes).toEqual({
      'messaging.system.name': 'kafka',
      'messaging.system': 'kafka',
      'messaging.operation.name': 'produce',
      'messaging.destination.name': 'payments',
      'messaging.destination.partition.id': '0',
      'messaging.client.id': 'payments-api',
      ...where,
      'messaging.batch.message_count': 1,
      'kafka.offset': 0,
      'sendonce.batch.size_bytes': expect.any(Number),
      'sendonce.producer.id': '0',
      'sendonce.producer.epoch': 0,
      'sendonce.base_sequence': 0,
      'sendonce.attempts': 1,
      'sendonce.retried': false,
      'sendonce.duplicate': 'none',
      'sendonce.queue_ms': 0,
    });
  });

  test('once an attempt fails, every attempt gets a span, and the span of a send that finally succeeds has no error status', async () => {
    const { producer, runtime, spans, tracerProvider, cluster } = await bench();
    cluster.faults.injectError(6, {}); // NOT_LEADER_OR_FOLLOWER
    cluster.faults.loseReply({ nth: 2 });
    const sent = watch(inSpan(tracerProvider, 'POST /pay', () => producer.send(payment)));
    await runtime.advance(5_000);
    expect(sent.value).toBeDefined();
    const message = spans.one('send payments');
    const batch = spans.one('produce payments');
    const attempts = byAttempt(spans.named('attempt payments'));
    expect(attempts.map((attempt) => isChildOf(attempt, batch))).toEqual([true, true, true]);
    expect(attempts.map(hasFailed)).toEqual([true, true, false]);
    expect([message, batch].map(hasFailed)).toEqual([false, false]);
    expect(attempts.map(({ attributes }) => attributes['error.type'])).toEqual([
      'NOT_LEADER_OR_FOLLOWER',
      'REQUEST_TIMEOUT',
      undefined,
    ]);
    expect(attempts.map(({ attributes }) => attributes['sendonce.retry.class'])).toEqual([
      'leadership',
      'ambiguous',
      undefined,
    ]);
    expect(attempts.map(({ attributes }) => attributes['sendonce.resend_count'])).toEqual([undefined, 1, 2]);
    expect(attempts.map(({ attributes }) => typeof attributes['sendonce.retry.backoff_ms'])).toEqual([
      'undefined',
      'number',
      'number',
    ]);
    for (const span of [message, batch]) {
      expect(span.attributes).toMatchObject({
        'sendonce.attempts': 3,
        'sendonce.retried': true,
        'sendonce.retry.classes': ['leadership', 'ambiguous'],
        'sendonce.duplicate': 'possible',
        'sendonce.duplicate.evidence': 'retry-after-ambiguous',
      });
      expect(span.attributes['error.type']).toBeUndefined();
    }
    expect(attempts[2]!.attributes['sendonce.duplicate']).toBe('possible');
    expect(eventsOf(batch).filter(([name]) => name === 'sendonce.retry')).toEqual([
      [
        'sendonce.retry',
        {
          'sendonce.attempt': 1,
          'error.type': 'NOT_LEADER_OR_FOLLOWER',
          'sendonce.retry.class': 'leadership',
          'sendonce.retry.backoff_ms': expect.any(Number),
        },
      ],
      [
        'sendonce.retry',
        {
          'sendonce.attempt': 2,
          'error.type': 'REQUEST_TIMEOUT',
          'sendonce.retry.class': 'ambiguous',
          'sendonce.retry.backoff_ms': expect.any(Number),
        },
      ],
    ]);
  });

  test('the first attempt’s span, which is created only once that attempt has failed, is backdated to the attempt’s start', async () => {
    const { producer, runtime, spans, tracerProvider, cluster } = await bench();
    cluster.faults.loseRequest();
    watch(inSpan(tracerProvider, 'POST /pay', () => producer.send(payment)));
    await runtime.advance(10);
    const realMs = 20;
    await new Promise((resolve) => setTimeout(resolve, realMs));
    await runtime.advance(5_000);
    const [first] = byAttempt(spans.named('attempt payments'));
    const [seconds, nanoseconds] = first!.duration;
    expect(seconds * 1_000 + nanoseconds / 1e6).toBeGreaterThan(realMs / 2);
  });

  test.each([
    ['always', 1],
    ['on-retry', 0],
    ['never', 0],
  ] as const)(
    "with attemptSpans: '%s', a send that succeeds at once has %i attempt spans",
    async (attemptSpans, count) => {
      const { producer, runtime, spans, tracerProvider } = await bench({ telemetry: { attemptSpans } });
      watch(inSpan(tracerProvider, 'POST /pay', () => producer.send(payment)));
      await runtime.advance(100);
      expect(spans.named('attempt payments')).toHaveLength(count);
      expect(spans.named('produce payments')).toHaveLength(1);
    },
  );

  test("with attemptSpans: 'never', the produce span still shows the number of attempts and why the batch was retried", async () => {
    const { producer, runtime, spans, tracerProvider, cluster } = await bench({ telemetry: { attemptSpans: 'never' } });
    cluster.faults.loseRequest();
    watch(inSpan(tracerProvider, 'POST /pay', () => producer.send(payment)));
    await runtime.advance(5_000);
    expect(spans.named('attempt payments')).toEqual([]);
    expect(spans.one('produce payments').attributes).toMatchObject({
      'sendonce.attempts': 2,
      'sendonce.retry.classes': ['ambiguous'],
    });
  });

  test('when a send fails permanently, its send, produce and attempt spans all have an error status and the same error.type', async () => {
    const { producer, runtime, spans, tracerProvider, cluster } = await bench();
    cluster.faults.injectError(87, {}); // INVALID_RECORD
    const sent = watch(inSpan(tracerProvider, 'POST /pay', () => producer.send(payment)));
    await runtime.advance(5_000);
    expect(sent.error).toMatchObject({ code: 'REFUSED' });
    const failed = ['send payments', 'produce payments', 'attempt payments'].map((name) => spans.one(name));
    expect(failed.map(hasFailed)).toEqual([true, true, true]);
    for (const { attributes } of failed) expect(attributes['error.type']).toBe('INVALID_RECORD');
    expect(failed[0]!.attributes).toMatchObject({
      'sendonce.fate': 'not-stored',
      'messaging.destination.partition.id': '0',
    });
    expect(failed[0]!.attributes['kafka.offset']).toBeUndefined();
  });

  test('C8: after a delivery timeout, the send and produce spans show both DELIVERY_TIMEOUT and the last attempt’s error type', async () => {
    const { producer, runtime, spans, tracerProvider, cluster } = await bench({
      producer: { deliveryTimeoutMs: 2_500 },
    });
    cluster.faults.loseRequest({ times: Number.POSITIVE_INFINITY });
    const sent = watch(inSpan(tracerProvider, 'POST /pay', () => producer.send(payment)));
    await runtime.advance(4_000);
    expect(sent.error).toMatchObject({ code: 'DELIVERY_TIMEOUT', deliveryStatus: 'unknown' });
    for (const name of ['send payments', 'produce payments']) {
      const span = spans.one(name);
      expect(hasFailed(span)).toBe(true);
      expect(span.attributes).toMatchObject({
        'error.type': 'DELIVERY_TIMEOUT',
        'sendonce.last_error.type': 'REQUEST_TIMEOUT',
        'sendonce.fate': 'unknown',
      });
    }
  });

  test('a record that the producer rejects before batching gets a failed send span with the error type', async () => {
    const { producer, spans, tracerProvider } = await bench({ producer: { maxRequestSize: 1_000 } });
    const sent = watch(
      inSpan(tracerProvider, 'POST /pay', () => producer.send({ ...payment, value: 'x'.repeat(2_000) })),
    );
    await Promise.resolve();
    expect(sent.error).toMatchObject({ code: 'RECORD_TOO_LARGE' });
    const span = spans.one('send payments');
    expect(hasFailed(span)).toBe(true);
    expect(span.attributes['error.type']).toBe('RECORD_TOO_LARGE');
  });

  test('each record passed to sendBatch() or enqueue() gets its own send span', async () => {
    const { producer, runtime, spans, tracerProvider } = await bench();
    inSpan(tracerProvider, 'job', () => {
      watch(producer.sendBatch([payment, payment]));
      producer.enqueue(payment);
      producer.enqueue(payment, () => {});
    });
    await runtime.advance(100);
    expect(spans.named('send payments').map((span) => span.attributes['kafka.offset'])).toEqual([0, 1, 2, 3]);
    expect(spans.named('produce payments')).toHaveLength(1);
  });
});

describe('spans of a batch', () => {
  test('C17: a batch’s produce span is a child of the first record’s send span, and is linked both ways with the other records’ send spans', async () => {
    const { producer, runtime, spans, tracerProvider } = await bench();
    for (const name of ['first', 'second', 'third']) watch(inSpan(tracerProvider, name, () => producer.send(payment)));
    await runtime.advance(100);
    const [first, second, third] = ['first', 'second', 'third'].map(
      (name) => spans.named('send payments').find((message) => isChildOf(message, spans.one(name)))!,
    );
    const batch = spans.one('produce payments');
    expect(batch.attributes['messaging.batch.message_count']).toBe(3);
    expect(isChildOf(batch, first!)).toBe(true);
    expect([first, second, third].map((message) => linksTo(batch, message!))).toEqual([false, true, true]);
    expect([first, second, third].map((message) => linksTo(message!, batch))).toEqual([false, true, true]);
  });

  test('C17: a batch’s produce span belongs to the trace of its own records, not to the trace of the request that sent an earlier batch', async () => {
    const { producer, runtime, spans, tracerProvider } = await bench();
    watch(inSpan(tracerProvider, 'first', () => producer.send(payment)));
    await runtime.advance(1_000);
    watch(context.with(ROOT_CONTEXT, () => producer.send(payment)));
    await runtime.advance(1_000);
    const [, later] = spans.named('send payments');
    expect(later!.parentSpanContext).toBeUndefined();
    expect(spans.named('produce payments').map((batch) => batch.spanContext().traceId)).toEqual([
      spans.one('first').spanContext().traceId,
      later!.spanContext().traceId,
    ]);
  });

  test('a batch’s produce span has at most 64 links, however large the batch', async () => {
    const { producer, runtime, spans, tracerProvider } = await bench();
    for (let index = 0; index < 200; index++) watch(inSpan(tracerProvider, 'request', () => producer.send(payment)));
    await runtime.advance(100);
    const batch = spans.one('produce payments');
    expect(batch.links).toHaveLength(64);
    expect(spans.named('send payments').filter((message) => linksTo(message, batch))).toHaveLength(199);
  });

  test('a batch’s produce span does not link to unsampled records, and a batch without a sampled record gets no span', async () => {
    const { producer, runtime, spans } = await bench();
    const contextOf = (traceId: string, traceFlags: number) =>
      trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId: 'b7ad6b7169203331', traceFlags });
    const low = '00000000000000000000000000000001';
    watch(context.with(contextOf('f'.repeat(32), 0), () => producer.send(payment)));
    await runtime.advance(100);
    expect(spans.ended).toHaveLength(1); // init_producer_id
    watch(context.with(contextOf('f'.repeat(32), 0), () => producer.send(payment)));
    watch(context.with(contextOf(low, 1), () => producer.send(payment)));
    await runtime.advance(100);
    const batch = spans.one('produce payments');
    expect(isChildOf(batch, spans.one('send payments'))).toBe(true);
    expect(batch.links).toEqual([]);
  });

  test('C11: when the producer splits an oversized batch, that batch’s produce span ends, and the spans of the parts link to it', async () => {
    const { producer, runtime, spans, tracerProvider, cluster } = await bench();
    cluster.faults.injectError(10, {}); // MESSAGE_TOO_LARGE
    const sends = ['a', 'b', 'c'].map((value) =>
      watch(inSpan(tracerProvider, value, () => producer.send({ ...payment, value }))),
    );
    await runtime.advance(5_000);
    expect(sends.every(({ value }) => value !== undefined)).toBe(true);
    const batches = spans.named('produce payments');
    expect(batches.map(({ attributes }) => attributes['messaging.batch.message_count'])).toEqual([3, 2, 1]);
    const [whole, ...parts] = batches;
    expect(parts.map((part) => linksTo(part, whole!))).toEqual([true, true]);
    expect(eventsOf(whole!).at(-1)).toEqual(['sendonce.batch_split', { 'messaging.batch.message_count': [2, 1] }]);
    for (const message of spans.named('send payments')) {
      expect(message.attributes).toMatchObject({ 'sendonce.attempts': 2, 'sendonce.retry.classes': ['size'] });
    }
  });
});

describe('idempotence in traces', () => {
  test('C9: a batch that waits for a producer epoch bump gets a sendonce.epoch_bump event on its produce span', async () => {
    const { producer, runtime, spans, tracerProvider, cluster } = await bench();
    watch(producer.send(payment));
    await runtime.advance(100);
    cluster.faults.injectError(45, { times: 2 }); // OUT_OF_ORDER_SEQUENCE_NUMBER
    watch(inSpan(tracerProvider, 'POST /pay', () => producer.send(payment)));
    await runtime.advance(5_000);
    const batch = spans.named('produce payments').at(-1)!;
    expect(eventsOf(batch).map(([name]) => name)).toEqual(
      expect.arrayContaining([
        'sendonce.resolving',
        'sendonce.data_loss_suspected',
        'sendonce.epoch_bump',
        'sendonce.renumbered',
      ]),
    );
    expect(eventsOf(batch).find(([name]) => name === 'sendonce.epoch_bump')![1]).toMatchObject({
      'sendonce.producer.epoch': 1,
      'sendonce.reason': 'out-of-order',
    });
    expect(batch.attributes).toMatchObject({ 'sendonce.epoch_bumps': 1, 'sendonce.retry.classes': ['identity'] });
  });

  test('when the broker answers a retry with DUPLICATE_SEQUENCE_NUMBER, the send and produce spans report a confirmed duplicate', async () => {
    const { producer, runtime, spans, tracerProvider, cluster } = await bench();
    cluster.faults.loseReply();
    cluster.faults.injectError(46, { nth: 2 }, { when: 'after' }); // DUPLICATE_SEQUENCE_NUMBER
    watch(inSpan(tracerProvider, 'POST /pay', () => producer.send(payment)));
    await runtime.advance(5_000);
    const batch = spans.one('produce payments');
    expect(eventsOf(batch).at(-1)![0]).toBe('sendonce.duplicate_acknowledged');
    for (const span of [batch, spans.one('send payments')]) {
      expect(span.attributes).toMatchObject({
        'sendonce.duplicate': 'confirmed',
        'sendonce.duplicate.evidence': 'duplicate-answer',
      });
    }
  });

  test('C10: an InitProducerId request gets a root span of its own', async () => {
    const { spans } = await bench();
    const request = spans.one('init_producer_id');
    expect(request.parentSpanContext).toBeUndefined();
    expect(request.attributes).toEqual({
      'messaging.system.name': 'kafka',
      'messaging.system': 'kafka',
      'messaging.operation.name': 'init_producer_id',
      'messaging.client.id': 'payments-api',
      'sendonce.reason': 'start',
      'sendonce.producer.id': '0',
      'sendonce.producer.epoch': 0,
    });
  });
});

describe('the attributeNames option', () => {
  test.each([
    [undefined, 'kafka'],
    ['current', undefined],
  ] as const)(
    'when attributeNames is %j, a send span’s messaging.system attribute is %j, and the sent.messages metric has no messaging.system label',
    async (attributeNames, system) => {
      const { producer, runtime, spans, tracerProvider, collect } = await bench({ telemetry: { attributeNames } });
      watch(inSpan(tracerProvider, 'POST /pay', () => producer.send(payment)));
      await runtime.advance(100);
      expect(spans.one('send payments').attributes['messaging.system']).toBe(system);
      const [sent] = (await collect()).points('messaging.client.sent.messages');
      expect(Object.keys(sent!.attributes)).not.toContain('messaging.system');
    },
  );

  test("with attributeNames: 'both', spans have the attribute names of both the older and the current semantic conventions", async () => {
    const { producer, runtime, spans, tracerProvider } = await bench({
      telemetry: { attributeNames: 'both', keyAttribute: 'text' },
    });
    watch(inSpan(tracerProvider, 'POST /pay', () => producer.send({ ...payment, value: null })));
    await runtime.advance(100);
    expect(spans.one('send payments').attributes).toMatchObject({
      'messaging.system.name': 'kafka',
      'messaging.system': 'kafka',
      'kafka.offset': 0,
      'messaging.kafka.offset': 0,
      'kafka.message.key': 'account-7',
      'messaging.kafka.message.key': 'account-7',
      'kafka.message.tombstone': true,
      'messaging.kafka.message.tombstone': true,
    });
  });
});
