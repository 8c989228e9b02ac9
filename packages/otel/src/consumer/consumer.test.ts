import { context, propagation, trace } from '@opentelemetry/api';
import { type ConsumerOptions, retryThenDeadLetter } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { describe, expect, test } from 'vitest';
import { consumerCauses, fail, type GroupFixture, inGroup } from '../testkit/consumer-causes.testkit.ts';
import { hasFailed, inSpan, isChildOf, linksTo, observed } from '../testkit/observed.testkit.ts';

const ledger = { 'messaging.consumer.group.name': 'ledger' };
const traceIdOf = (digit: string): string => digit.repeat(32);

/** A payment whose trace ID consists of its value, a digit. */
const pay = ({ producer }: GroupFixture, digit: string, headers: Record<string, string> = {}, partition = 0) =>
  producer.send({
    topic: 'payments',
    partition,
    value: digit,
    headers: { traceparent: `00-${traceIdOf(digit)}-${'c'.repeat(16)}-01`, 'idempotency-key': digit, ...headers },
  });

describe('consumer spans', () => {
  test('when an event without trace headers fails, its attempts and its dead-letter send share one new trace', async () => {
    const { telemetry, spans, tracerProvider } = observed();
    await inGroup(telemetry, async ({ producer, produce, consume, wait }) => {
      await producer.send({ topic: 'payments', value: '1' });
      const deadLetterProducer = await produce({ hooks: telemetry.producerHooks });
      const onFailure = retryThenDeadLetter({ producer: deadLetterProducer, topic: 'failed', attempts: 2 });
      await inSpan(tracerProvider, 'bootstrap', () => consume({ handle: fail, onFailure }));
      await wait(10_000);
    });
    const [first, second] = spans.named('process payments');
    expect(first!.parentSpanContext).toBeUndefined();
    expect(isChildOf(second!, first!)).toBe(true);
    expect(isChildOf(spans.one('send failed'), second!)).toBe(true);
  });

  test('with handleBatch, each event gets a span in its own trace, and the handler sees only the baggage that all events of the batch share', async () => {
    const { telemetry, spans } = observed();
    let baggage: unknown;
    let active: string | undefined;
    await inGroup(telemetry, async (fixture) => {
      await pay(fixture, '1', { baggage: 'region=eu,user=ann' });
      await pay(fixture, '2', { baggage: 'region=eu,user=bob' });
      await fixture.consume({
        handleBatch() {
          baggage = propagation.getBaggage(context.active())?.getAllEntries();
          active = trace.getActiveSpan()?.spanContext().spanId;
        },
      });
      await fixture.wait(10_000);
    });
    const batch = spans.one('process_batch payments');
    const members = spans.named('process payments');
    expect(members.map((span) => span.spanContext().traceId)).toEqual(['1', '2'].map(traceIdOf));
    expect(members.every((span) => linksTo(span, batch) && linksTo(batch, span))).toBe(true);
    expect(batch.parentSpanContext).toBeUndefined();
    expect(batch.attributes).toMatchObject({ ...ledger, 'messaging.batch.message_count': 2 });
    expect(active).toBe(batch.spanContext().spanId);
    expect(baggage).toEqual([['region', { value: 'eu' }]]);
  });

  test.each(['handle', 'handleBatch'])(
    'when a consumer with %s() and its deduplicator use different telemetry instances, each event still gets one span and is counted once',
    async (form) => {
      const { telemetry, spans, collect } = observed();
      const other = observed();
      await inGroup(telemetry, async (fixture) => {
        await pay(fixture, '1');
        await pay(fixture, '1');
        const dedup = createDeduplicator({
          store: memoryStore(),
          namespace: 'ledger',
          hooks: other.telemetry.dedupHooks,
        });
        await fixture.consume({ dedup, [form]: () => {} });
        await fixture.wait(10_000);
      });
      const [first, duplicate, ...more] = spans.named('process payments');
      expect([...more, ...other.spans.ended]).toEqual([]);
      expect(first!.attributes).toMatchObject({ ...ledger, 'sendonce.dedup.outcome': 'processed' });
      expect(duplicate!.attributes).toMatchObject({ 'sendonce.dedup.outcome': 'duplicate' });
      expect(linksTo(duplicate!, first!)).toBe(true);
      expect((await collect()).sum('messaging.client.consumed.messages', ledger)).toBe(2);
      const ofDedup = await other.collect();
      expect(ofDedup.sum('messaging.client.consumed.messages')).toBe(0);
      expect(ofDedup.sum('sendonce.consumer.dedup.messages')).toBe(2);
    },
  );

  test.each(['concurrency', 'batches', 'transactions'])(
    'the consumer sends each dead letter in the trace of the event that failed (consumer uses: %s)',
    async (form) => {
      const { telemetry, spans } = observed();
      await inGroup(telemetry, async (fixture) => {
        await Promise.all([pay(fixture, '1'), pay(fixture, '2'), pay(fixture, '3', {}, 1)]);
        const hooks = telemetry.producerHooks;
        const handler = () => fixture.wait(10).then(fail);
        const onFailure = retryThenDeadLetter({
          producer: await fixture.produce({ hooks }),
          topic: 'failed',
          attempts: 2,
        });
        if (form === 'batches') await fixture.consume({ handleBatch: handler, onFailure });
        else if (form === 'concurrency') await fixture.consume({ handle: handler, concurrency: 2, onFailure });
        else {
          const { cluster, runtime } = fixture;
          const transactions = await createProducer({
            transport: cluster.transport(),
            runtime,
            hooks,
            transactionalId: 'ledger',
          });
          await fixture.consume({ handle: handler, transactions, onFailure });
        }
        await fixture.wait(10_000);
      });
      const sends = spans.named('send failed');
      expect(sends.map((span) => span.spanContext().traceId).sort()).toEqual(['1', '2', '3'].map(traceIdOf));
      for (const span of sends) expect(span.links[0]!.context.traceId).toBe(span.spanContext().traceId);
      expect(telemetry.openSpans).toBe(0);
    },
  );

  test('when an event’s value cannot be decoded, the attempt’s span has error.type INVALID_VALUE', async () => {
    const { telemetry, spans } = observed();
    await inGroup(telemetry, async (fixture) => {
      await pay(fixture, '1');
      await fixture.consume({ decode: fail, handle: () => {}, onFailure: () => ({ outcome: 'skipped' }) });
      await fixture.wait(10_000);
    });
    expect(spans.one('process payments').attributes['error.type']).toBe('INVALID_VALUE');
  });

  test('an event whose trace is not sampled gets no span, but its handler still runs in that trace’s context', async () => {
    const { telemetry, spans } = observed();
    let seen: string | undefined;
    await inGroup(telemetry, async (fixture) => {
      await pay(fixture, '1', { traceparent: `00-${traceIdOf('1')}-${'c'.repeat(16)}-00` });
      await fixture.consume({
        handle() {
          seen = trace.getActiveSpan()?.spanContext().traceId;
        },
      });
      await fixture.wait(10_000);
    });
    expect([seen, spans.started]).toEqual([traceIdOf('1'), 0]);
  });

  test('a keyAttribute function that throws does not stop the event from being handled and counted', async () => {
    const { telemetry, collect } = observed({ keyAttribute: fail });
    await inGroup(telemetry, async ({ producer, consume, wait }) => {
      await producer.send({ topic: 'payments', key: 'ann', value: '1' });
      await consume({ handle: () => {} });
      await wait(10_000);
    });
    expect((await collect()).sum('messaging.client.consumed.messages', ledger)).toBe(1);
    expect(telemetry.openSpans).toBe(0);
  });

  test('if the consumer closes while a handler is running, telemetry ends the handler’s span with an error status', async () => {
    const { telemetry, spans } = observed();
    await inGroup(telemetry, async (fixture) => {
      await pay(fixture, '1');
      const consumer = await fixture.consume({ handle: () => new Promise(() => {}) });
      await fixture.wait(10_000);
      await consumer.close({ timeoutMs: 0 });
    });
    expect(hasFailed(spans.one('process payments'))).toBe(true);
    expect(telemetry.openSpans).toBe(0);
  });
});

describe('consumer metrics', () => {
  const lagOf = async ({ collect }: ReturnType<typeof observed>) =>
    (await collect()).points('sendonce.consumer.lag').map(({ value }) => value);

  test('retries and dead letters are counted by group, topic and error type', async () => {
    const { telemetry, collect } = observed();
    await inGroup(telemetry, async (fixture) => {
      await pay(fixture, '1');
      const onFailure = retryThenDeadLetter({ producer: fixture.producer, topic: 'failed', attempts: 3 });
      const consumer = await fixture.consume({ handle: fail, onFailure });
      await fixture.wait(10_000);
      await consumer.close();
    });
    const { sum, points } = await collect();
    const labels = { ...ledger, 'messaging.destination.name': 'payments', 'error.type': 'RangeError' };
    const counted = [
      'messaging.client.consumed.messages',
      'sendonce.consumer.retries',
      'sendonce.consumer.dead_letters',
    ];
    expect(counted.map((name) => sum(name, labels))).toEqual([3, 2, 1]);
    const required = { 'messaging.system.name': 'kafka', 'messaging.operation.name': 'process' };
    expect(sum('messaging.client.consumed.messages', required)).toBe(3);
    expect(points('sendonce.consumer.rebalances')).toMatchObject([
      { attributes: { ...ledger, 'sendonce.assignment.change': 'assigned' }, value: 1 },
    ]);
  });

  test('after a rebalance, each consumer’s lag and blocked-partition gauges cover only its own partitions, and closing the consumer clears its gauges', async () => {
    const [one, two] = [observed(), observed()];
    const blocked: Partial<ConsumerOptions> = { handle: fail };
    const readings: unknown[] = [];
    const read = async (each: typeof one) => {
      const { sum } = await each.collect();
      readings.push([
        ...(await lagOf(each)),
        sum('sendonce.consumer.partitions.blocked', ledger),
        sum('sendonce.consumer.active', ledger),
      ]);
    };
    await inGroup(one.telemetry, async ({ producer, consume, wait }) => {
      for (const partition of [0, 0, 1, 1]) await producer.send({ topic: 'payments', partition, value: '1' });
      const first = await consume(blocked);
      await wait(30_000);
      await read(one);
      await consume({ ...blocked, hooks: two.telemetry.consumerHooks });
      await wait(60_000);
      await read(one);
      await read(two);
      await first.close();
      await read(one);
    });
    expect(readings).toEqual([
      [4, 2, 1],
      [2, 1, 1],
      [2, 1, 1],
      [-1, 0, 0],
    ]);
  });

  test('with holdKeys, a gauge counts held keys by error type until their events succeed, and the waiting events do not count as lag', async () => {
    const all = observed();
    const readings: unknown[] = [];
    const read = async () => {
      const { points, sum } = await all.collect();
      const waiting = points('sendonce.consumer.keys.waiting').map(({ attributes, value }) => [attributes, value]);
      const hasAge = sum('sendonce.consumer.keys.oldest.age', ledger) > 0;
      readings.push([waiting, hasAge, await lagOf(all), sum('sendonce.consumer.partitions.blocked', ledger)]);
    };
    await inGroup(all.telemetry, async ({ producer, consume, wait }) => {
      for (const key of ['ann', 'bob', 'ann', 'eve']) await producer.send({ topic: 'payments', key, value: '1' });
      let isFixed = false;
      await consume({ holdKeys: true, handle: ({ key }) => isFixed || String(key) === 'eve' || fail() });
      await wait(30_000);
      await read();
      isFixed = true;
      await wait(60_000);
      await read();
    });
    const labels = { ...ledger, 'messaging.destination.name': 'payments', 'error.type': 'RangeError' };
    expect(readings).toEqual([
      [[[labels, 2]], true, [0], 0],
      [[[labels, 0]], false, [0], 0],
    ]);
  });

  test('the held-key gauges count every held key and show the oldest one’s age, even when there are more error codes than the series limit allows', async () => {
    const all = observed();
    const waitingKeys = Array.from({ length: 50 }, (_, index) => ({
      code: `E${index}`,
      since: new Date(Date.now() - (index === 7 ? 7_200_000 : 1_000)).toISOString(),
    }));
    const partitions = [{ topic: 'payments', state: 'running', lag: 0, waitingKeys }];
    const health = () => ({ state: 'ready', canHandle: true, partitions });
    all.telemetry.consumerHooks.onConsumerStarted({ groupId: 'ledger', health });
    const { points, sum } = await all.collect();
    expect(points('sendonce.consumer.keys.waiting')).toHaveLength(21);
    expect(sum('sendonce.consumer.keys.waiting')).toBe(50);
    expect(Math.floor(sum('sendonce.consumer.keys.oldest.age') / 3_600)).toBe(2);
  });

  test.each([
    [[0, 0], 0],
    [[0, null], -1],
    [[7, null], 7],
    [[], -1],
  ])(
    'when the partitions’ lags change to %j, the lag gauge reports %d (null and -1 mean unknown)',
    async (later, expected) => {
      const all = observed();
      let lags: (number | null)[] = [5, 5];
      const partitions = () => lags.map((lag) => ({ topic: 'payments', state: 'running', lag }));
      all.telemetry.consumerHooks.onConsumerStarted({
        groupId: 'ledger',
        health: () => ({ state: 'ready', canHandle: true, partitions: partitions() }),
      });
      expect(await lagOf(all)).toEqual([10]);
      lags = later;
      expect(await lagOf(all)).toEqual([expected]);
    },
  );

  test('with many groups and topics, the lag gauge stays within its series limit and still sums to the total lag', async () => {
    const all = observed();
    const partitions = Array.from({ length: 120 }, (_, index) => ({ topic: `t${index}`, state: 'running', lag: 1 }));
    const health = () => ({ state: 'ready', canHandle: true, partitions });
    for (let index = 0; index < 120; index++)
      all.telemetry.consumerHooks.onConsumerStarted({ groupId: `g${index}`, health });
    const { points, sum } = await all.collect();
    expect(points('sendonce.consumer.active')).toHaveLength(101);
    expect(points('sendonce.consumer.lag')).toHaveLength(1_901);
    expect(sum('sendonce.consumer.lag')).toBe(120 * 120);
  });
});

test('offsets that Kafka has deleted before a start are counted for their group, topic and partition', async () => {
  const { telemetry, collect } = observed();
  await consumerCauses['Unread events deleted']!(telemetry);
  const labels = { ...ledger, 'messaging.destination.name': 'payments', 'messaging.destination.partition.id': '1' };
  expect((await collect()).sum('sendonce.consumer.missed', labels)).toBe(2);
});
