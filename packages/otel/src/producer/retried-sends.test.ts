import type { ReadableSpan } from '@opentelemetry/sdk-trace';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { type Bench, bench, hasFailed, inSpan, isChildOf } from '../testkit/observed.testkit.ts';

const payment = { topic: 'payments', value: '20.00 EUR' };

/** Each request has a trace of its own, and they all send in the same turn. */
function request({ tracerProvider, producer }: Bench, ...names: readonly string[]): void {
  for (const name of names) watch(inSpan(tracerProvider, name, () => producer.send(payment)));
}

const sendOf = ({ spans }: Bench, name: string): ReadableSpan =>
  spans.named('send payments').find((send) => isChildOf(send, spans.one(name)))!;

/** A producer that has written one record, under sequence number 0 of epoch 0. */
async function warm(options: Parameters<typeof bench>[0] = {}): Promise<Bench> {
  const all = await bench(options);
  request(all, 'warm-up');
  await all.runtime.advance(100);
  return all;
}

describe('the spans of retried sends', () => {
  test('every send span of a retried batch shows the batch’s retry errors, base sequence number, producer epoch and trace ID', async () => {
    const all = await warm();
    all.cluster.faults.injectError(6, {}); // NOT_LEADER_OR_FOLLOWER
    all.cluster.faults.loseReply({ nth: 2, times: 2 });
    // These are more sends than the batch's span can link to.
    const names = Array.from({ length: 70 }, (_, index) => `request ${index}`);
    request(all, ...names);
    await all.runtime.advance(9_000);
    const { traceId } = all.spans.named('attempt payments')[0]!.spanContext();
    for (const name of names) {
      expect(sendOf(all, name).attributes).toMatchObject({
        'sendonce.attempts': 4,
        'sendonce.retry.errors': ['NOT_LEADER_OR_FOLLOWER', 'REQUEST_TIMEOUT'],
        'sendonce.producer.id': '0',
        'sendonce.producer.epoch': 0,
        'sendonce.base_sequence': 1,
        'sendonce.batch.trace_id': traceId,
      });
    }
  });

  test('after a retry and a producer epoch bump, later sends that succeed at once get no extra spans, attributes or span events', async () => {
    const all = await warm();
    const costOf = async (...names: string[]): Promise<number[][]> => {
      const before = all.spans.ended.length;
      request(all, ...names);
      await all.runtime.advance(100);
      const ours = all.spans.ended.slice(before).filter(({ name }) => !names.includes(name));
      return ours.map(({ attributes, events }) => [Object.keys(attributes).length, events.length]);
    };
    const batchAndTwoSends = [
      [19, 0],
      [15, 0],
      [15, 0],
    ];
    expect(await costOf('a', 'b')).toEqual(batchAndTwoSends);
    all.cluster.faults.injectError(45, { times: 2 }); // OUT_OF_ORDER_SEQUENCE_NUMBER
    request(all, 'renumbered');
    await all.runtime.advance(5_000);
    expect(all.producer.stats().epochBumps).toBe(1);
    expect(await costOf('c', 'd')).toEqual(batchAndTwoSends);
  });

  test('C8: when a send times out with a retry in flight, both the span and the error include that retry in the number of attempts', async () => {
    const all = await warm({ producer: { deliveryTimeoutMs: 1_600 } });
    all.cluster.faults.loseReply({ times: 2 });
    const sent = watch(inSpan(all.tracerProvider, 'late', () => all.producer.send(payment)));
    await all.runtime.advance(5_000);
    expect(sent.error).toMatchObject({ code: 'DELIVERY_TIMEOUT', attempts: 2 });
    expect(sendOf(all, 'late').attributes).toMatchObject({
      'sendonce.attempts': 2,
      'sendonce.retried': true,
      'sendonce.base_sequence': 1,
    });
  });
});

describe('C9: producer epoch bumps in traces', () => {
  const reasonOf = (all: Bench, name: string): unknown => sendOf(all, name).attributes['sendonce.epoch_bump.reason'];

  test('when timed-out sends cause an epoch bump, their traces get an epoch_bump span, and the next send’s span gives the bump’s reason', async () => {
    const all = await warm({ producer: { deliveryTimeoutMs: 1_600 } });
    all.cluster.faults.loseReply({ times: 2 });
    request(all, 'late');
    watch(inSpan(all.tracerProvider, 'late twice', () => all.producer.sendBatch([payment, payment])));
    await all.runtime.advance(5_000);
    for (const name of ['next', 'later']) {
      request(all, name);
      await all.runtime.advance(100);
    }
    const bumps = all.spans.named('epoch_bump payments');
    expect(bumps).toHaveLength(2);
    for (const [index, name] of ['late', 'late twice'].entries()) {
      expect(hasFailed(sendOf(all, name))).toBe(true);
      expect(isChildOf(bumps[index]!, sendOf(all, name))).toBe(true);
      expect(bumps[index]!.attributes).toMatchObject({
        'messaging.destination.partition.id': '0',
        'sendonce.epoch_bump.reason': 'delivery-timeout',
        'sendonce.producer.epoch': 1,
      });
    }
    expect(sendOf(all, 'next').attributes).toMatchObject({
      'sendonce.epoch_bump.reason': 'delivery-timeout',
      'sendonce.producer.epoch': 1,
      'sendonce.base_sequence': 0,
    });
    expect(reasonOf(all, 'later')).toBeUndefined();
    expect(all.telemetry.openSpans).toBe(0);
  });

  test('an epoch bump’s reason appears on the spans of the sends that the bump delayed or renumbered, but not on those for another partition', async () => {
    const all = await bench({ cluster: { topics: { payments: {}, refunds: {} } }, producer: { batchSize: 1_024 } });
    request(all, 'warm-up');
    await all.runtime.advance(100);
    all.cluster.faults.injectError(45, { times: 2 }); // OUT_OF_ORDER_SEQUENCE_NUMBER
    request(all, 'renumbered', 'renumbered too');
    await all.runtime.advance(10);
    const large = { ...payment, value: 'x'.repeat(900) };
    for (const name of ['waited', 'waited too'])
      watch(inSpan(all.tracerProvider, name, () => all.producer.send(large)));
    watch(all.producer.send({ ...payment, topic: 'refunds' }));
    await all.runtime.advance(5_000);
    for (const name of ['renumbered', 'renumbered too', 'waited', 'waited too']) {
      expect(sendOf(all, name).attributes, name).toMatchObject({
        'sendonce.epoch_bump.reason': 'out-of-order',
        'sendonce.producer.epoch': 1,
      });
    }
    expect(sendOf(all, 'renumbered too').attributes).toMatchObject({
      'sendonce.epoch_bumps': 1,
      'sendonce.base_sequence': 0,
    });
    expect(all.spans.one('send refunds').attributes).not.toHaveProperty(['sendonce.epoch_bump.reason']);
    expect(all.spans.named('epoch_bump payments')).toEqual([]);
  });

  test('when a send times out after an epoch bump changed its sequence number, the send span shows the bump’s reason', async () => {
    const backoff = { retryBackoffMs: 2_000, retryBackoffMaxMs: 2_000 };
    const all = await warm({ producer: { deliveryTimeoutMs: 1_200, ...backoff } });
    all.cluster.faults.injectError(45, { times: 2 }); // OUT_OF_ORDER_SEQUENCE_NUMBER
    request(all, 'late');
    await all.runtime.advance(5_000);
    expect(sendOf(all, 'late').attributes).toMatchObject({
      'error.type': 'DELIVERY_TIMEOUT',
      'sendonce.epoch_bump.reason': 'out-of-order',
    });
  });

  test('a timed-out send’s trace gets no epoch_bump span for a later bump that the timeout did not cause', async () => {
    const all = await warm({ producer: { deliveryTimeoutMs: 1_600 } });
    all.cluster.faults.loseReply();
    all.cluster.faults.delay({ nth: 2 }, { replyMs: 800 });
    request(all, 'acknowledged too late');
    await all.runtime.advance(5_000);
    expect([hasFailed(sendOf(all, 'acknowledged too late')), all.producer.stats().epochBumps]).toEqual([true, 0]);
    all.cluster.faults.injectError(45, { times: 2 }); // OUT_OF_ORDER_SEQUENCE_NUMBER
    request(all, 'renumbered');
    await all.runtime.advance(5_000);
    expect(reasonOf(all, 'renumbered')).toBe('out-of-order');
    expect(all.spans.named('epoch_bump payments')).toEqual([]);
  });

  test('the spans of a send that only waited for an unreachable broker show no epoch bump', async () => {
    const all = await warm({ cluster: { brokers: 1 } });
    all.cluster.broker(1).kill();
    await all.runtime.advance(10);
    request(all, 'waited');
    await all.runtime.advance(2_000);
    all.cluster.broker(1).restart();
    await all.runtime.advance(5_000);
    const { attributes } = sendOf(all, 'waited');
    expect(attributes).toMatchObject({ 'sendonce.retry.classes': ['unreachable'], 'kafka.offset': 1 });
    expect(Object.keys(attributes).filter((name) => name.includes('bump'))).toEqual([]);
    const events = all.spans.named('produce payments').flatMap((batch) => batch.events.map(({ name }) => name));
    expect(events).not.toContain('sendonce.renumbered');
  });
});
