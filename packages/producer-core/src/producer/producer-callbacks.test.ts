import { AsyncLocalStorage } from 'node:async_hooks';
import { ConfigError } from '@sendonce/foundation';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { bench } from '../testkit/producer.testkit.ts';

const record = (value: string) => ({ topic: 'payments', value });

describe('the application’s callbacks, hooks, partitioner and codec', () => {
  test('errors thrown by hooks and the logger are counted in hookFailures, and the record is still stored', async () => {
    const boom = (): never => {
      throw new Error('boom');
    };
    const hooks = {
      onBatchDrained: boom,
      onAttemptStarted: boom,
      onAttemptEnded: boom,
      onBatchSettled: boom,
      onEvent: boom,
    };
    const { producer, runtime, transport } = await bench({ hooks, logger: { info: boom, warn: boom } });
    const sent = watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().respond();
    await runtime.settle();
    expect(sent.value).toBeDefined();
    expect(producer.stats().hookFailures).toBe(5);
  });

  test('an enqueue callback that throws is counted in hookFailures, and the other callbacks are still called', async () => {
    const { producer, runtime, transport } = await bench();
    let called = 0;
    producer.enqueue(record('a'), () => {
      throw new Error('boom');
    });
    producer.enqueue(record('b'), () => called++);
    await runtime.settle();
    transport.only().respond();
    await runtime.settle();
    expect(called).toBe(1);
    expect(producer.stats().hookFailures).toBe(1);
  });

  test.each([
    ['stored', false],
    ['failed', false],
    ['stored', true],
  ])(
    'when an async enqueue callback rejects, the producer counts that in hookFailures, without an unhandled rejection (record: %s, with an onSettled hook: %s)',
    async (deliveryStatus, isWatched) => {
      const { producer, runtime, transport } = await bench(
        isWatched ? { hooks: { onRecord: () => ({ onSettled: () => {} }) } } : {},
      );
      producer.enqueue(record('a'), async () => {
        throw new Error('boom');
      });
      await runtime.settle();
      const request = transport.only();
      if (deliveryStatus === 'stored') request.respond();
      else request.refuse('INVALID_RECORD');
      await runtime.advance(0);
      expect(producer.stats()).toMatchObject({ hookFailures: 1, pendingRecords: 0 });
    },
  );

  test.each([
    [() => 7, 'returned 7'],
    [() => -1, 'returned -1'],
    [() => Number.NaN, 'returned NaN'],
    [() => 'a' as unknown as number, 'returned a string'],
    [() => Promise.resolve(0) as unknown as number, 'returned an object (Promise)'],
  ])(
    'when the partitioner returns an invalid partition for a record, only that record fails, with a ConfigError (case %#)',
    async (partitioner, words) => {
      const { producer, runtime, transport } = await bench({ partitioner });
      const sent = watch(producer.send(record('a')));
      const explicit = watch(producer.send({ ...record('b'), partition: 0 }));
      await runtime.settle();
      transport.only().respond();
      await runtime.settle();
      expect(sent.error).toBeInstanceOf(ConfigError);
      expect((sent.error as Error).message).toContain(words);
      expect(explicit.value).toBeDefined();
    },
  );

  test.each([
    ['an Error', new Error('no idea')],
    ['undefined', undefined],
  ])('a partitioner that throws %s fails only that record, with a ConfigError', async (_what, cause) => {
    const { producer, runtime, transport } = await bench({
      partitioner: () => {
        throw cause;
      },
    });
    const beforeMetadata = watch(producer.send(record('a')));
    await runtime.settle();
    const afterMetadata = watch(producer.send(record('b')));
    const explicit = watch(producer.send({ ...record('c'), partition: 0 }));
    await runtime.settle();
    transport.only().respond();
    await runtime.settle();
    for (const { error } of [beforeMetadata, afterMetadata]) {
      expect(error).toBeInstanceOf(ConfigError);
      expect(error).toMatchObject({ fields: ['partitioner'], cause });
    }
    expect(() => producer.enqueue(record('d'))).toThrow('partitioner threw');
    expect(explicit.value).toBeDefined();
    expect(producer.stats()).toMatchObject({ pendingRecords: 0, bufferUsedBytes: 0 });
  });

  test('a record whose signal is aborted from inside the partitioner is not sent, and holds no memory', async () => {
    const giveUp = new AbortController();
    const { producer, runtime } = await bench({
      partitioner: () => {
        giveUp.abort();
        return 0;
      },
    });
    const sent = watch(producer.send(record('a'), { signal: giveUp.signal }));
    await runtime.settle();
    expect(sent.error).toBe(giveUp.signal.reason);
    expect(producer.stats()).toMatchObject({ requests: 0, pendingRecords: 0, waitingRecords: 0, bufferUsedBytes: 0 });
  });

  test("when a compression codec throws, the batch fails with deliveryStatus: 'not-stored', and its memory is released", async () => {
    let calls = 0;
    const codec = {
      name: 'broken',
      id: 1 as const,
      compress: (bytes: Uint8Array) => {
        if (++calls === 1) throw new Error('no memory');
        return Promise.resolve(bytes);
      },
      decompress: (bytes: Uint8Array) => bytes,
    };
    const { producer, runtime, transport } = await bench({ compression: codec });
    transport.onProduce = (request) => request.respond();
    const first = watch(producer.send(record('a')));
    await runtime.settle();
    expect(first.error).toMatchObject({
      code: 'COMPRESSION_FAILED',
      deliveryStatus: 'not-stored',
      cause: { message: 'no memory' },
    });
    expect(producer.stats()).toMatchObject({ pendingRecords: 0, bufferUsedBytes: 0 });
  });

  test("when records that were enqueued without a callback fail, the producer counts them in stats(), and emits the 'unheard-failures' hook event", async () => {
    const { producer, runtime, transport, events } = await bench();
    producer.enqueue(record('a'));
    producer.enqueue(record('b'));
    await runtime.settle();
    transport.only().refuse('INVALID_REQUEST');
    await runtime.settle();
    expect(events).toContainEqual(expect.objectContaining({ type: 'unheard-failures', records: 2 }));
    expect(producer.stats().unhandledFailures).toBe(2);
  });
});

describe('C17: async context', () => {
  test('the producer calls the transport outside the AsyncLocalStorage context of the code that sends', async () => {
    const storage = new AsyncLocalStorage<string>();
    const seen: (string | undefined)[] = [];
    const { producer, runtime, transport } = await bench({ lingerMs: 0, batchSize: 1_024 });
    transport.onProduce = (request) => {
      seen.push(storage.getStore());
      request.respond();
    };
    const inside: (string | undefined)[] = [];
    const done = watch(
      storage.run('a request', async () => {
        await producer.send(record('a'));
        inside.push(storage.getStore());
        await Promise.all(Array.from({ length: 50 }, (_, index) => producer.send(record('x'.repeat(200) + index))));
        await producer.flush();
      }),
    );
    await runtime.advance(100);
    expect(done).toHaveProperty('value');
    expect(inside).toEqual(['a request']);
    expect(seen.length).toBeGreaterThan(2);
    expect(new Set(seen)).toEqual(new Set([undefined]));
  });
});
