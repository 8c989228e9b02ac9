import { TransportError } from '@sendonce/foundation';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { bench, benchWithOpenGate } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const record = (value: string) => ({ topic: 'payments', value });

describe('C8: a produce attempt that the transport never sent', () => {
  test("a record whose attempts were all unsent times out with deliveryStatus: 'not-stored', and uses up no sequence number", async () => {
    const { producer, runtime, transport } = await bench({ requestTimeoutMs: 400, deliveryTimeoutMs: 500 });
    transport.onProduce = (request) => request.lose('no');
    const late = watch(producer.send(record('late')));
    await runtime.advance(600);
    expect(late.error).toMatchObject({ name: 'DeliveryTimeoutError', deliveryStatus: 'not-stored', attempts: 0 });
    transport.take();
    transport.onProduce = (request) => request.respond();
    watch(producer.send(record('next')));
    await runtime.advance(5_000);
    expect(transport.only().batch).toMatchObject({ epoch: 0, baseSequence: 0, values: ['next'] });
  });

  test('a non-retriable transport error for a record that has already timed out does not stop the producer from delivering the next record', async () => {
    const { producer, runtime, transport } = await bench({ requestTimeoutMs: 400, deliveryTimeoutMs: 500 });
    const late = watch(producer.send(record('late')));
    await runtime.advance(600);
    expect(late.error).toMatchObject({ name: 'DeliveryTimeoutError', deliveryStatus: 'unknown' });
    transport.only().fail(new TransportError('The certificate was refused.', { sent: 'no', retriable: false }));
    await runtime.settle();
    expect(producer.state).toBe('ready');
    transport.onProduce = (request) => request.respond();
    const next = watch(producer.send(record('next')));
    await runtime.advance(5_000);
    expect(next.value).toBeDefined();
  });
});

describe('C9: epochs are kept per partition', () => {
  test('P3, P6: an epoch bump on one partition leaves the epoch and sequence numbers of the others unchanged', async () => {
    const { producer, runtime, transport } = await bench({ lingerMs: 0 }, new ScriptedTransport({ payments: [1, 1] }));
    const send = async (partition: number, value: string) => {
      watch(producer.send({ ...record(value), partition }));
      await runtime.settle();
      return transport.only();
    };
    for (const partition of [0, 1]) (await send(partition, 'first')).respond();
    await runtime.settle();
    (await send(0, 'refused')).refuse('INVALID_RECORD');
    await runtime.settle();
    const bumped = await send(0, 'next');
    expect(bumped.batch).toMatchObject({ epoch: 1, baseSequence: 0 });
    const other = await send(1, 'next');
    expect(other.batch).toMatchObject({ epoch: 0, baseSequence: 1 });
    expect(other.batch.producerId).toBe(bumped.batch.producerId);
    for (const request of [bumped, other]) request.respond();
    await runtime.settle();
    expect(await send(1, 'again').then(({ batch }) => batch)).toMatchObject({ epoch: 0, baseSequence: 2 });
  });
});

describe('C9: while the producer resends batches one by one to learn which the broker has stored', () => {
  test('a lost connection makes the producer start again from the oldest batch', async () => {
    const { producer, runtime, transport } = await benchWithOpenGate({ lingerMs: 0 });
    for (const value of ['a', 'b', 'c']) {
      watch(producer.send(record(value)));
      await runtime.settle();
    }
    const [a, b, c] = transport.take();
    a!.refuse('INVALID_RECORD');
    b!.refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
    c!.refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
    await runtime.settle();
    const first = transport.only();
    expect(first.batch.values).toEqual(['b']);
    first.refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
    await runtime.settle();
    const second = transport.only();
    expect(second.batch.values).toEqual(['c']);
    second.lose();
    await runtime.advance(500);
    expect(transport.only().batch.values).toEqual(['b']);
  });
});

describe('C9: when a batch’s response is lost, but the broker acknowledges the next batch', () => {
  test('the first batch’s send resolves with the offset -1n, even if the retry gets a non-retriable error', async () => {
    const { producer, runtime, transport } = await bench();
    const opening = watch(producer.send(record('opens the gate')));
    await runtime.settle();
    transport.only().respond();
    await runtime.settle();
    expect(opening.value).toBeDefined();

    const first = watch(producer.send(record('a')));
    await runtime.settle();
    const second = watch(producer.send(record('b')));
    await runtime.advance(10);
    const [a, b] = transport.take();
    a!.lose();
    b!.respond();
    await runtime.advance(300);
    expect(second.value).toBeDefined();
    expect(first).toEqual({});
    transport.only().fail(new TransportError('Access denied.', { sent: 'maybe', retriable: false }));
    await runtime.settle();
    expect(first.error).toBeUndefined();
    expect(first.value?.offset).toBe(-1n);
  });
});

describe('C7: when the broker may have expired the producer ID', () => {
  test('the producer keeps only one batch in flight after a long idle period, or after sending records with old timestamps', async () => {
    const { producer, runtime, transport } = await bench({ producerIdExpirationMs: 10_000, lingerMs: 0 });
    const inFlight = async (timestamp?: number): Promise<number> => {
      for (const value of ['a', 'b']) {
        watch(producer.send({ ...record(value), timestamp }));
        await runtime.settle();
      }
      const requests = transport.take();
      for (const request of requests) request.respond();
      await runtime.settle();
      for (const request of transport.take()) request.respond();
      await runtime.settle();
      return requests.length;
    };
    expect(await inFlight()).toBe(1);
    expect(await inFlight()).toBe(2);
    await runtime.advance(5_000);
    expect(await inFlight()).toBe(1);
    expect(await inFlight()).toBe(2);
    expect(await inFlight(runtime.wallClockMs() - 8_000)).toBe(2);
    expect(await inFlight()).toBe(1);
  });
});

describe('C19: the warning that a retry may be stored twice', () => {
  test("P24: the producer emits 'retries-unprotected' once per topic for records whose timestamp is older than producerIdExpirationMs", async () => {
    const { producer, runtime, events } = await bench({ producerIdExpirationMs: 1_000 });
    const old = runtime.wallClockMs() - 5_000;
    for (const topic of ['payments', 'payments', 'other']) watch(producer.send({ topic, value: 'a', timestamp: old }));
    watch(producer.send({ topic: 'payments', value: 'a', timestamp: runtime.wallClockMs() }));
    await runtime.settle();
    const reports = events.filter(({ type }) => type === 'retries-unprotected');
    expect(reports).toMatchObject([{ topic: 'payments', timestamp: old }, { topic: 'other' }]);
  });

  test("the producer emits 'retries-unprotected' when a record’s age plus deliveryTimeoutMs reaches producerIdExpirationMs", async () => {
    const { producer, runtime, events } = await bench({ producerIdExpirationMs: 200_000 });
    const sendDated = async (agoMs: number): Promise<boolean> => {
      watch(producer.send({ topic: 'payments', value: 'a', timestamp: runtime.wallClockMs() - agoMs }));
      await runtime.settle();
      return events.some(({ type }) => type === 'retries-unprotected');
    };
    expect(await sendDated(79_000)).toBe(false);
    expect(await sendDated(80_000)).toBe(true);
  });
});
