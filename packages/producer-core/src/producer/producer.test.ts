import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { SendBatchError } from '../api/send-batch.ts';
import { DeliveryError, DeliveryTimeoutError, ProducerClosedError } from '../errors.ts';
import { bench, benchWithOpenGate } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const record = (value: string) => ({ topic: 'payments', value });

describe('sending a record', () => {
  test('C2: a batch is sent with the producer’s id, epoch and sequence number, and acknowledged with offsets', async () => {
    const { producer, runtime, transport } = await bench();
    const first = watch(producer.send(record('a')));
    const second = watch(producer.send({ topic: 'payments', key: 'k', value: 'b', timestamp: 123 }));
    await runtime.settle();
    const request = transport.only();
    expect(request.batch).toMatchObject({ producerId: 5_001n, epoch: 0, baseSequence: 0, values: ['a', 'b'] });
    request.respond({ baseOffset: 900n });
    await runtime.settle();
    expect([first.value?.offset, second.value?.offset]).toEqual([900n, 901n]);
    expect(second.value).toMatchObject({ topic: 'payments', partition: 0, timestamp: 123 });
  });

  test('send resolves with the broker’s timestamp if the topic uses LogAppendTime', async () => {
    const { producer, runtime, transport } = await bench();
    const outcomes = [watch(producer.send(record('a'))), watch(producer.send(record('b')))];
    await runtime.settle();
    transport.only().respond({ baseOffset: 9n, logAppendTimeMs: 42 });
    await runtime.settle();
    const position = { topic: 'payments', partition: 0, offset: 9n, timestamp: 42 };
    expect(outcomes.map(({ value }) => value)).toEqual([position, { ...position, offset: 10n }]);
  });

  test('send resolves with the offset -1n if the broker acknowledges the record without an offset', async () => {
    const { producer, runtime, transport } = await bench();
    const outcomes = [watch(producer.send(record('a'))), watch(producer.send(record('b')))];
    await runtime.settle();
    transport.only().refuse('DUPLICATE_SEQUENCE_NUMBER');
    await runtime.settle();
    expect(outcomes.map(({ value }) => value?.offset)).toEqual([-1n, -1n]);
  });

  test('P1: ten thousand concurrent sends are written in the order of the calls', async () => {
    const { producer, runtime, transport } = await bench();
    let offset = 0n;
    const stored: string[] = [];
    transport.onProduce = (request) => {
      stored.push(...request.batch.values);
      request.respond({ baseOffset: offset });
      offset += BigInt(request.batch.values.length);
    };
    const sends = Array.from({ length: 10_000 }, (_, index) => producer.send(record(String(index))));
    const all = watch(Promise.all(sends));
    await runtime.advance(50);
    expect(all.error).toBeUndefined();
    expect(all.value!.map((metadata) => Number(metadata.offset))).toEqual(sends.map((_, index) => index));
    expect(stored).toEqual(sends.map((_, index) => String(index)));
  });

  test('C1, C3: a retry sends exactly the same bytes as the first attempt', async () => {
    const { producer, runtime, transport } = await bench();
    const sent = watch(producer.send(record('a')));
    await runtime.settle();
    const first = transport.only();
    first.lose();
    await runtime.advance(200);
    const second = transport.only();
    expect(second.batch.hex).toBe(first.batch.hex);
    second.respond({ baseOffset: 7n });
    await runtime.settle();
    expect(sent.value?.offset).toBe(7n);
    expect(producer.stats()).toMatchObject({ retries: 1, attemptsLost: 1, recordsAcknowledged: 1 });
  });

  test('enqueue calls each callback once, and returns false when the caller should wait for ready()', async () => {
    const { producer, runtime, transport } = await bench({
      bufferMemory: 16_384,
      maxRequestSize: 8_192,
      batchSize: 4_096,
    });
    const called: (string | undefined)[] = [];
    await settleTopic(producer, runtime, transport);
    const responses = ['a'.repeat(3_000), 'b'.repeat(3_000), 'c'.repeat(3_000)].map((value) =>
      producer.enqueue(record(value), (error, metadata) => called.push(error?.message ?? String(metadata!.offset))),
    );
    expect(responses).toEqual([true, true, false]);
    const ready = watch(producer.ready().then(() => 'ready'));
    transport.onProduce = (request) => request.respond({ baseOffset: 1n });
    for (const request of transport.take()) request.respond({ baseOffset: 1n });
    await runtime.settle();
    expect(called).toEqual(['1', '1', '1']);
    expect(ready.value).toBe('ready');
  });

  test('sendBatch waits for every record, and if one fails, rejects with a SendBatchError that holds every result', async () => {
    const { producer, runtime, transport } = await bench();
    const all = watch(producer.sendBatch([record('a'), record('b')]));
    await runtime.settle();
    transport.only().respond({ baseOffset: 3n });
    await runtime.settle();
    expect(all.value?.map(({ offset }) => offset)).toEqual([3n, 4n]);

    const some = watch(producer.sendBatch([record('c'), { topic: '', value: 'd' }, record('e')]));
    await runtime.settle();
    transport.only().respond({ baseOffset: 5n });
    await runtime.settle();
    expect(some.error).toBeInstanceOf(SendBatchError);
    const { results } = some.error as SendBatchError;
    expect(results.map(({ metadata, error }) => metadata?.offset ?? error?.name)).toEqual([5n, 'ConfigError', 6n]);
  });
});

describe('C8: the delivery timeout', () => {
  test('when a record’s acknowledgement arrives while the event loop is blocked past the timeout, send still resolves', async () => {
    const { producer, runtime, transport } = await bench({ deliveryTimeoutMs: 1_000, requestTimeoutMs: 900 });
    const sent = watch(producer.send({ topic: 'payments', value: 'sent' }));
    await runtime.settle();
    const waiting = watch(producer.send({ topic: 'payments', value: 'waiting' }));
    await runtime.settle();
    const request = transport.only();
    runtime.schedule(1_500, () => request.respond({ baseOffset: 7n }));
    runtime.stall(2_000);
    await runtime.settle();
    expect(sent.value?.offset).toBe(7n);
    // The response made room for the waiting record, but its delivery timeout has passed.
    expect(transport.take()).toEqual([]);
    expect(waiting.error).toMatchObject({ name: 'DeliveryTimeoutError', deliveryStatus: 'not-stored' });
  });

  test("a batch that was never sent fails with deliveryStatus: 'not-stored', and uses up no sequence number", async () => {
    const transport = new ScriptedTransport({ payments: [-1] });
    const { producer, runtime } = await bench({ deliveryTimeoutMs: 1_000, requestTimeoutMs: 500 }, transport);
    const sent = watch(producer.send(record('a')));
    await runtime.advance(1_100);
    expect(sent.error).toBeInstanceOf(DeliveryTimeoutError);
    expect(sent.error).toMatchObject({ deliveryStatus: 'not-stored', attempts: 0, topic: 'payments', partition: 0 });
    transport.topics = { payments: [1] };
    watch(producer.send(record('b')));
    await runtime.advance(1_500);
    expect(transport.only().batch).toMatchObject({ epoch: 0, baseSequence: 0, values: ['b'] });
  });

  test("a batch that was sent fails with deliveryStatus: 'unknown', and the producer bumps the epoch for the partition’s next batch", async () => {
    const { producer, runtime, transport, events } = await bench({ deliveryTimeoutMs: 1_000, requestTimeoutMs: 900 });
    const sent = watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().lose();
    await runtime.advance(150);
    const second = transport.only();
    await runtime.advance(900);
    expect(sent.error).toMatchObject({ deliveryStatus: 'unknown', attempts: 2, code: 'DELIVERY_TIMEOUT' });
    second.lose();
    watch(producer.send(record('b')));
    await runtime.advance(2_000);
    expect(transport.take()[0]!.batch).toMatchObject({ epoch: 1, baseSequence: 0, values: ['b'] });
    expect(events.map(({ type }) => type)).toContain('epoch-bumped');
  });

  test('C12, C13: when a response arrives after the timeout, the producer does not call the record’s callback a second time', async () => {
    const { producer, runtime, transport } = await bench({ deliveryTimeoutMs: 1_000, requestTimeoutMs: 900 });
    let settled = 0;
    producer.enqueue(record('a'), () => settled++);
    await runtime.settle();
    const request = transport.only();
    await runtime.advance(1_100);
    expect(settled).toBe(1);
    request.respond({ baseOffset: 4n });
    await runtime.advance(10);
    expect(settled).toBe(1);
    expect(producer.stats()).toMatchObject({
      recordsUnknown: 1,
      recordsAcknowledged: 0,
      bufferUsedBytes: 0,
      epochBumps: 0,
    });
  });
});

describe('C8: a DeliveryTimeoutError', () => {
  test('quotes the broker’s last error, and warns that the record may have been written when a retry got no response', async () => {
    const { producer, runtime, transport } = await bench({ deliveryTimeoutMs: 10_000, requestTimeoutMs: 5_000 });
    const sent = watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().refuse('NOT_ENOUGH_REPLICAS');
    await runtime.advance(9_000);
    expect(producer.health().reason).toBe('partition payments-0: Broker 1 is not responding.');
    await runtime.advance(1_001);
    expect(sent.error).toMatchObject({ name: 'DeliveryTimeoutError', deliveryStatus: 'unknown' });
    const { message, cause } = sent.error as Error;
    expect(message).toContain('The record may have been written');
    expect(message).toContain('Last error: The broker returned NOT_ENOUGH_REPLICAS (19) for payments-0.');
    expect(message).not.toContain('safe to resend');
    expect(cause).toMatchObject({ name: 'ProtocolError', errorName: 'NOT_ENOUGH_REPLICAS' });
  });
});

describe('C9: after a batch has failed with an unknown delivery status', () => {
  test('the producer resends that batch to learn whether the preceding batch is stored, and then frees the memory of both', async () => {
    const { producer, runtime, transport } = await bench({ lingerMs: 0 });
    const first = watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().respond({ baseOffset: 0n });
    await runtime.settle();
    const waiting = watch(producer.send(record('b')));
    await runtime.settle();
    const failing = watch(producer.send(record('c')));
    await runtime.settle();
    const [b, c] = transport.take();
    c!.refuse('UNKNOWN_SERVER_ERROR');
    await runtime.settle();
    expect(failing.error).toMatchObject({ deliveryStatus: 'unknown' });
    b!.refuse('NETWORK_EXCEPTION');
    await runtime.advance(200);
    transport.only().refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
    await runtime.settle();
    const probe = transport.only();
    expect(probe.batch.hex).toBe(c!.batch.hex);
    // UNKNOWN_SERVER_ERROR does not show whether the batch is stored, so it is resent after a backoff.
    probe.refuse('UNKNOWN_SERVER_ERROR');
    await runtime.settle();
    expect(transport.take()).toEqual([]);
    await runtime.advance(500);
    transport.only().respond({ baseOffset: 2n });
    await runtime.settle();
    expect(waiting.value?.offset).toBe(-1n);
    expect(first.value?.offset).toBe(0n);
    expect(producer.stats()).toMatchObject({
      bufferUsedBytes: 0,
      epochBumps: 0,
      recordsUnknown: 1,
      recordsAcknowledged: 2,
    });
  });
});

describe('closing and fencing a producer', () => {
  test('P17: close delivers pending records, and later sends reject with ProducerClosedError', async () => {
    const { producer, runtime, transport } = await bench();
    const before = watch(producer.send(record('a')));
    const closing = watch(producer.close());
    const after = watch(producer.send(record('b')));
    await runtime.settle();
    transport.only().respond({ baseOffset: 1n });
    await runtime.settle();
    expect(before.value?.offset).toBe(1n);
    expect(after.error).toBeInstanceOf(ProducerClosedError);
    expect(closing).toHaveProperty('value');
    expect(transport.isClosed).toBe(true);
    expect(producer.state).toBe('closed');
    await producer.close();
  });

  test("P15: when close() times out, it resolves, and fails records in flight with deliveryStatus: 'unknown' and unsent ones with 'not-stored'", async () => {
    const { producer, runtime, transport } = await bench();
    const sent = watch(producer.send(record('a')));
    await runtime.settle();
    const never = watch(producer.send(record('b')));
    const closing = watch(producer.close({ timeoutMs: 100 }));
    await runtime.advance(101);
    expect(closing).toHaveProperty('value');
    expect(sent.error).toBeInstanceOf(DeliveryError);
    expect(sent.error).toMatchObject({ code: 'PRODUCER_CLOSED', deliveryStatus: 'unknown', attempts: 1 });
    expect(never.error).toMatchObject({ code: 'PRODUCER_CLOSED', deliveryStatus: 'not-stored', attempts: 0 });
    expect(transport.requests).toHaveLength(1);
    await runtime.settle();
    expect(producer.stats()).toMatchObject({ bufferUsedBytes: 0, pendingRecords: 0, deadlines: 0 });
    expect(runtime.pendingTasks).toBe(0);
  });

  test('await using closes the producer at the end of the scope', async () => {
    const { producer, runtime, transport } = await bench();
    transport.onProduce = (request) => request.respond();
    const scope = async (): Promise<void> => {
      await using mine = producer;
      await mine.send(record('a'));
    };
    const done = watch(scope());
    await runtime.advance(10);
    expect(done).toHaveProperty('value');
    expect(producer.state).toBe('closed');
  });

  test('C11: INVALID_PRODUCER_EPOCH fences the producer, fails pending and later sends, and emits a fatal hook event', async () => {
    const { producer, runtime, transport, events } = await bench();
    const first = watch(producer.send(record('a')));
    await runtime.settle();
    const second = watch(producer.send(record('b')));
    transport.only().refuse('INVALID_PRODUCER_EPOCH');
    await runtime.settle();
    expect(first.error).toMatchObject({ name: 'ProducerFencedError', deliveryStatus: 'not-stored' });
    expect(second.error).toMatchObject({ name: 'ProducerFencedError', deliveryStatus: 'not-stored' });
    const later = watch(producer.send(record('c')));
    await runtime.settle();
    expect(later.error).toMatchObject({ name: 'ProducerClosedError' });
    expect(producer.state).toBe('fenced');
    expect(events.at(-1)?.type).toBe('fatal');
  });

  test('C11: a record in flight when the producer is fenced fails with an unknown delivery status', async () => {
    const { producer, runtime, transport } = await benchWithOpenGate();
    watch(producer.send(record('a')));
    await runtime.advance(10);
    const behind = watch(producer.send(record('b')));
    await runtime.advance(10);
    const [refused] = transport.take();
    refused!.refuse('INVALID_PRODUCER_EPOCH');
    await runtime.settle();
    expect(behind.error).toMatchObject({ name: 'ProducerFencedError', deliveryStatus: 'unknown', attempts: 1 });
  });

  test("C11: when the producer is fenced, records waiting for metadata or memory fail with deliveryStatus: 'not-stored'", async () => {
    const options = { bufferMemory: 4_096, maxRequestSize: 4_096, batchSize: 4_096 };
    const { producer, runtime, transport } = await bench(options);
    watch(producer.send(record('x'.repeat(3_500))));
    await runtime.settle();
    const waiting = [
      watch(producer.send(record('y'.repeat(3_500)))),
      watch(producer.send({ topic: 'not-there-yet', value: 'z' })),
    ];
    transport.only().refuse('INVALID_PRODUCER_EPOCH');
    await runtime.settle();
    for (const { error } of waiting) {
      expect(error).toBeInstanceOf(DeliveryError);
      expect(error).toMatchObject({ name: 'ProducerFencedError', deliveryStatus: 'not-stored', attempts: 0 });
    }
  });
});

describe('a hook that calls close while the producer is closing', () => {
  test('both close() calls resolve, and the producer still delivers its pending records', async () => {
    const closings: { value?: unknown; error?: unknown }[] = [];
    const hooks = { onAttemptStarted: () => void closings.push(watch(producer.close())) };
    const { producer, runtime, transport } = await bench({ hooks });
    await settleTopic(producer, runtime, transport);
    transport.onProduce = (request) => request.respond();
    const sent = watch(producer.send(record('a')));
    closings.push(watch(producer.close()));
    await runtime.settle();
    expect(sent.value).toBeDefined();
    expect(closings).toEqual([{ value: undefined }, { value: undefined }]);
  });
});

async function settleTopic(
  producer: { partitionFor(record: { topic: string; value: string }): number | Promise<number> },
  runtime: { settle(): Promise<void> },
  _transport: ScriptedTransport,
): Promise<void> {
  void producer.partitionFor(record('x'));
  await runtime.settle();
}

describe('flush', () => {
  test('resolves once all earlier records are settled, whether they were stored or failed', async () => {
    const { producer, runtime, transport } = await bench({ lingerMs: 60_000 });
    watch(producer.send(record('a')));
    await runtime.settle();
    const first = transport.only();
    watch(producer.send(record('b')));
    const flushed = watch(producer.flush());
    await runtime.settle();
    expect(flushed).toEqual({});
    first.respond();
    await runtime.settle();
    transport.only().refuse('INVALID_RECORD');
    await runtime.settle();
    expect(flushed).toHaveProperty('value');
  });

  test('does not wait for lingerMs', async () => {
    const { producer, runtime, transport } = await benchWithOpenGate({ lingerMs: 60_000 });
    watch(producer.send(record('b')));
    await runtime.settle();
    transport.only();
    watch(producer.send(record('c')));
    await runtime.settle();
    expect(transport.take()).toEqual([]);
    watch(producer.flush());
    await runtime.settle();
    expect(transport.only().batch.values).toEqual(['c']);
  });
});
