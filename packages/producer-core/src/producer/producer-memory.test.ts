import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { bench } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const record = (value: string) => ({ topic: 'payments', value });

describe('C14: the producer’s buffer memory', () => {
  test('sends that wait for memory get it in call order, and a send that has waited maxBlockMs rejects with BufferFullError', async () => {
    const options = { bufferMemory: 8_192, maxRequestSize: 4_096, batchSize: 4_096, maxBlockMs: 500 };
    const { producer, runtime, transport } = await bench(options);
    const big = 'x'.repeat(3_500);
    const sends = ['1', '2', '3', '4'].map((value) => watch(producer.send(record(value + big))));
    await runtime.settle();
    expect(producer.stats().pendingRecords).toBe(4);
    transport.only().respond({ baseOffset: 0n });
    await runtime.settle();
    expect(
      transport
        .take()
        .flatMap(({ batches }) => batches)
        .map(({ values }) => values[0]![0]),
    ).toEqual(['2', '3']);
    await runtime.advance(600);
    expect(sends[3]!.error).toMatchObject({ name: 'BufferFullError', retriable: true });
    expect(producer.stats().bufferUsedBytes).toBe(8_192);
  });

  test('aborting a send that waits for memory rejects it with the abort reason, and later sends continue', async () => {
    const { producer, runtime, transport } = await bench({
      bufferMemory: 4_096,
      maxRequestSize: 4_096,
      batchSize: 4_096,
    });
    const big = 'x'.repeat(3_500);
    watch(producer.send(record(big)));
    const controller = new AbortController();
    const waiting = watch(producer.send(record(big), { signal: controller.signal }));
    const behind = watch(producer.send(record('small')));
    await runtime.settle();
    controller.abort(new Error('the caller left'));
    await runtime.settle();
    expect(waiting.error).toMatchObject({ message: 'the caller left' });
    const aborted = watch(producer.send(record('x'), { signal: AbortSignal.abort(new Error('before')) }));
    transport.only().respond();
    await runtime.settle();
    transport.only().respond();
    await runtime.settle();
    expect(behind.value).toBeDefined();
    expect(aborted.error).toMatchObject({ message: 'before' });
  });

  test('aborting a waiting sendBatch fails its records with an AbortError, even if the abort reason is null', async () => {
    const { producer, runtime, transport } = await bench({});
    transport.onMetadata = () => new Promise(() => {});
    const controller = new AbortController();
    const topic = 'not-known-yet';
    const waiting = watch(producer.sendBatch([{ topic, value: 'v' }], { signal: controller.signal }));
    await runtime.settle();
    controller.abort(null);
    await runtime.settle();
    expect(waiting.error).toMatchObject({ results: [{ error: { name: 'AbortError' }, metadata: null }] });
  });

  test('P18: sends that filled the buffer during connection errors are all stored in order once the broker recovers', async () => {
    const { producer, runtime, transport } = await bench({
      bufferMemory: 65_536,
      maxRequestSize: 16_384,
      batchSize: 16_384,
    });
    const sends = Array.from({ length: 300 }, (_, index) =>
      watch(producer.send(record(`${index}${'x'.repeat(1_000)}`))),
    );
    await runtime.advance(1_000);
    for (const request of transport.take()) request.lose();
    let offset = 0n;
    transport.onProduce = (request) => {
      request.respond({ baseOffset: offset });
      offset += BigInt(request.batch.values.length);
    };
    await runtime.advance(20_000);
    expect(sends.map(({ value }) => Number(value?.offset))).toEqual(sends.map((_, index) => index));
    expect(producer.stats()).toMatchObject({ bufferUsedBytes: 0, pendingRecords: 0 });
  });

  test('C13: when close() times out, sends that wait for memory reject with PRODUCER_CLOSED instead of taking the memory that closing frees', async () => {
    const options = { bufferMemory: 8_192, maxRequestSize: 4_096, batchSize: 4_096 };
    const { producer, runtime } = await bench(options);
    const sends = Array.from({ length: 12 }, (_, index) =>
      watch(producer.send(record(`${index}${'x'.repeat(1_500)}`))),
    );
    await runtime.settle();
    const closing = watch(producer.close({ timeoutMs: 50 }));
    await runtime.advance(60);
    expect(closing).toHaveProperty('value');
    for (const { error } of sends) expect(error).toMatchObject({ code: 'PRODUCER_CLOSED' });
    await runtime.settle();
    expect(producer.stats()).toMatchObject({ pendingRecords: 0, bufferUsedBytes: 0 });
  });

  test('C13: when compression frees memory while the producer is adding waiting records to batches, the producer still sends each record exactly once', async () => {
    const codec = {
      name: 'shorter',
      id: 1 as const,
      compress: (bytes: Uint8Array) => bytes.subarray(0, 10),
      decompress: (bytes: Uint8Array) => bytes,
    };
    const options = { bufferMemory: 8_192, maxRequestSize: 4_096, batchSize: 4_096, compression: codec };
    const transport = new ScriptedTransport({ payments: [1, 1, 1] });
    const counts: number[] = [];
    transport.inspectBatches = false;
    transport.onProduce = (request) => {
      for (const { batch } of request.request.partitions) counts.push(Buffer.from(batch).readInt32BE(57));
      request.respond({ baseOffset: 0n });
    };
    const { producer, runtime } = await bench(options, transport);
    const value = 'x'.repeat(1_500);
    const sends = [0, 1, 2, 0, 0, 0, 0, 1, 1, 1, 2, 2, 2, 2, 0, 0, 0].map((partition) =>
      watch(producer.send({ topic: 'payments', value, partition })),
    );
    await runtime.advance(10_000);
    expect(sends.filter((sent) => sent.value !== undefined)).toHaveLength(sends.length);
    expect(counts.reduce((sum, count) => sum + count, 0)).toBe(sends.length);
    expect(producer.stats()).toMatchObject({ pendingRecords: 0, bufferUsedBytes: 0 });
  });

  test('when a compression codec’s output is larger than its input and exceeds bufferMemory, the next send waits for memory', async () => {
    const codec = {
      name: 'longer',
      id: 1 as const,
      compress: (bytes: Uint8Array) => Buffer.concat([bytes, Buffer.alloc(1_000)]),
      decompress: (bytes: Uint8Array) => bytes,
    };
    const transport = new ScriptedTransport();
    transport.inspectBatches = false;
    const options = { bufferMemory: 4_096, maxRequestSize: 4_096, batchSize: 4_096, compression: codec };
    const { producer, runtime } = await bench(options, transport);
    const first = watch(producer.send(record('x'.repeat(3_900))));
    await runtime.settle();
    const second = watch(producer.send(record('y')));
    await runtime.settle();
    expect(second).toEqual({});
    transport.only().respond();
    await runtime.settle();
    transport.only().respond();
    await runtime.settle();
    expect([first, second].every(({ value }) => value !== undefined)).toBe(true);
  });

  test('C13: when the onBatchDrained hook itself calls send, the producer delivers every record, and frees all memory', async () => {
    let extra = 0;
    const sends: { value?: unknown }[] = [];
    const hooks = {
      onBatchDrained: () => {
        if (extra++ < 3) sends.push(watch(producer.send(record(`hook${extra}`))));
      },
    };
    const { producer, runtime, transport } = await bench({ hooks, batchSize: 2_048 });
    transport.onProduce = (request) => request.respond({ baseOffset: 0n });
    await producer.partitionFor(record('x'));
    for (let index = 0; index < 20; index++) sends.push(watch(producer.send(record('x'.repeat(500)))));
    await runtime.advance(1_000);
    expect(sends).toHaveLength(23);
    for (const { value } of sends) expect(value).toBeDefined();
    expect(producer.stats()).toMatchObject({ pendingRecords: 0, bufferUsedBytes: 0 });
  });

  test('C13: when the partitioner throws for one record, the other records that wait for memory are still stored', async () => {
    const partitioner = ({ value }: { value: unknown }): number => {
      if (value === 'bad') throw new Error('no idea');
      return 0;
    };
    const { producer, runtime, transport } = await bench({
      bufferMemory: 4_096,
      maxRequestSize: 4_096,
      batchSize: 4_096,
      partitioner,
    });
    const big = 'x'.repeat(3_500);
    const sends = [big, big, 'bad', 'after'].map((value) => watch(producer.send(record(value))));
    transport.onProduce = (request) => request.respond({ baseOffset: 0n });
    await runtime.advance(1_000);
    expect(sends.map(({ value, error }) => (value === undefined ? (error as Error)?.message : 'stored'))).toEqual([
      'stored',
      'stored',
      'Option partitioner threw for a record of topic payments. The record was not sent.',
      'stored',
    ]);
    expect(producer.stats()).toMatchObject({ pendingRecords: 0, bufferUsedBytes: 0 });
  });

  test('enqueue throws when the buffer is full, and records that were already accepted stay pending', async () => {
    const { producer, runtime } = await bench({ bufferMemory: 4_096, maxRequestSize: 4_096, batchSize: 4_096 });
    watch(producer.send(record('x'.repeat(3_900))));
    await runtime.settle();
    expect(() => producer.enqueue(record('y'.repeat(3_900)))).toThrow('bufferMemory');
    expect(producer.stats().pendingRecords).toBe(1);
  });

  test('a record over maxRequestSize is rejected without being sent, and other records are unaffected', async () => {
    const { producer, runtime, transport } = await bench({
      maxRequestSize: 1_000,
      batchSize: 1_000,
      bufferMemory: 8_192,
    });
    const large = watch(producer.send(record('x'.repeat(1_000))));
    const small = watch(producer.send(record('y')));
    await runtime.settle();
    transport.only().respond();
    await runtime.settle();
    expect(large.error).toMatchObject({ name: 'RecordTooLargeError', deliveryStatus: 'not-stored', attempts: 0 });
    expect(small.value).toBeDefined();
  });

  test('while one partition’s batch waits for a response, the producer keeps delivering records to another partition', async () => {
    const lingerMs = 5;
    const { producer, runtime, transport } = await bench({ lingerMs }, new ScriptedTransport({ payments: [1, 1] }));
    const slow = watch(producer.send({ ...record('slow'), partition: 0 }));
    await runtime.settle();
    transport.take();
    for (let round = 0; round < 10; round++) {
      const fast = watch(producer.send({ ...record('fast'), partition: 1 }));
      await runtime.advance(lingerMs);
      transport.only().respond();
      await runtime.settle();
      expect(fast.value).toBeDefined();
    }
    expect(slow).toEqual({});
  });
});
