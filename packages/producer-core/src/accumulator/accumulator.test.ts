import { AsyncLocalStorage } from 'node:async_hooks';
import { getEventListeners } from 'node:events';
import { TransportError } from '@sendonce/foundation';
import { type CompressionCodec, decodeRecordBatch } from '@sendonce/kafka-protocol/record-batch';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import type { ProducerOptions } from '../options.ts';
import {
  acknowledgeAll,
  type Bench,
  bench,
  benchWithOpenGate,
  holdMetadata,
  inFlight,
  nextRequest,
  refreshMetadata,
  send,
  warningLog,
} from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const record = (value: string) => ({ topic: 'payments', value });
/** A value that starts with its label. */
const sized = (label: string, bytes: number): string => label.padEnd(bytes, '.');
const labelsOf = (values: readonly string[]): string[] => values.map((value) => value.replaceAll('.', ''));
const notSent = { deliveryStatus: 'not-stored', attempts: 0, topic: 'payments' };
const small = { bufferMemory: 6_000, maxRequestSize: 4_096 };

/** Record 1 is in flight and takes 4,096 of 6,000 bytes. So a record of 3,500 bytes must wait, and a tiny one fits. */
async function withLittleMemory(options: Partial<ProducerOptions> = {}) {
  const all = await bench({ ...small, ...options }, new ScriptedTransport({ payments: [1, 1], invoices: [1] }));
  return { ...all, first: (await inFlight(all, sized('1', 3_500))).request };
}

describe('filling batches', () => {
  test('a batch grows up to batchSize, and the next batch continues its sequence numbers', async () => {
    const all = await benchWithOpenGate({ batchSize: 20_000 });
    const values = ['a', 'b', 'c', 'd', 'e', 'f', 'g'].map((label) => sized(label, 3_500));
    for (const value of values) send(all, value);
    await all.runtime.advance(10);
    const requests = all.transport.take();
    expect(requests.map(({ batch }) => batch)).toMatchObject([
      { baseSequence: 1, values: values.slice(0, 5) },
      { baseSequence: 6, values: values.slice(5) },
    ]);
    for (const request of requests) request.respond();
    await all.runtime.settle();
    expect(all.producer.stats()).toMatchObject({ bufferUsedBytes: 0, pendingRecords: 0 });
  });

  test('when a batch cannot grow for lack of memory, it is sent, and the record follows in the next batch', async () => {
    const all = await benchWithOpenGate({ bufferMemory: 10_000, maxRequestSize: 10_000 });
    for (const label of ['a', 'b']) send(all, sized(label, 3_500));
    expect(all.producer.stats().waitingRecords).toBe(1);
    const stored = acknowledgeAll(all);
    await all.runtime.advance(10);
    expect(labelsOf(stored)).toEqual(['a', 'b']);
  });

  test.each([
    ['is known', true],
    ['is not known yet', false],
  ])('the largest record that is accepted fills maxRequestSize exactly, when its topic %s', async (_, isKnown) => {
    const all = await (isKnown ? benchWithOpenGate : bench)({ maxRequestSize: 1_000 });
    const tooLarge = send(all, sized('a', 928), { key: 'key' });
    send(all, sized('b', 927), { key: 'key' });
    expect(all.producer.stats().pendingRecords).toBe(1);
    expect((await nextRequest(all)).batch.hex).toHaveLength(2 * 1_000);
    expect(tooLarge.error).toMatchObject({ ...notSent, name: 'RecordTooLargeError', partition: 0 });
    expect(String(tooLarge.error)).toMatch(/1001 bytes.*maxRequestSize \(1000\).*max\.message\.bytes/);
  });

  test('a record that is too large before its partition is chosen reports the partition -1', async () => {
    const { producer } = await bench({ maxRequestSize: 1_000 });
    await expect(producer.send(record(sized('a', 1_000)))).rejects.toMatchObject({ partition: -1 });
  });
});

describe('C14: records that wait for memory', () => {
  test('C6: a small record that would fit does not overtake a large one', async () => {
    const all = await withLittleMemory();
    send(all, sized('2', 3_500));
    send(all, '3');
    await all.runtime.advance(100);
    const stored = acknowledgeAll(all);
    all.first.respond();
    await all.runtime.advance(100);
    expect(labelsOf(stored)).toEqual(['2', '3']);
    expect(all.producer.stats()).toMatchObject({ waitingRecords: 0, pendingRecords: 0, bufferUsedBytes: 0 });
  });

  test('records whose metadata arrives while memory is full keep their order, and time out as BUFFER_FULL', async () => {
    const all = await withLittleMemory({ maxBlockMs: 1_000 });
    const sends = [sized('2', 3_500), '3'].map((value) => send(all, value, { topic: 'invoices' }));
    await all.runtime.advance(999);
    expect(all.transport.take()).toEqual([]);
    await all.runtime.advance(1);
    expect(sends[0]!.error).toMatchObject({ code: 'BUFFER_FULL' });
    expect(String(sends[0]!.error)).toMatch(/bufferMemory \(6000 bytes\).*maxBlockMs \(1000 ms\).*not sent/);
  });

  test('aborting a record in the middle of the queue removes only that record', async () => {
    const all = await withLittleMemory();
    const [abort, unused] = [new AbortController(), new AbortController()];
    watch(all.producer.send({ ...record(sized('2', 3_500)), partition: 0 }, { signal: unused.signal }));
    const aborted = watch(all.producer.send({ ...record('3'), partition: 0 }, { signal: abort.signal }));
    send(all, '4');
    abort.abort(new Error('enough'));
    const stored = acknowledgeAll(all);
    all.first.respond();
    await all.runtime.advance(100);
    expect(aborted.error).toMatchObject({ message: 'enough' });
    expect(labelsOf(stored)).toEqual(['2', '4']);
    expect(getEventListeners(unused.signal, 'abort')).toEqual([]);
    expect(all.producer.stats()).toMatchObject({ waitingRecords: 0, pendingRecords: 0, deadlines: 0 });
  });

  test('aborting the first record lets the next one in if it fits, and enqueue works again', async () => {
    const all = await withLittleMemory();
    const abort = new AbortController();
    watch(all.producer.send(record(sized('2', 3_500)), { signal: abort.signal }));
    send(all, '3', { partition: 1 });
    expect(() => all.producer.enqueue(record('4'))).toThrow('ready()');
    abort.abort();
    all.producer.enqueue({ ...record('5'), partition: 1 });
    expect((await nextRequest(all)).batch.values).toEqual(['3', '5']);
  });

  test('close fails each of them once, with its topic and partition, also behind an aborted record', async () => {
    const all = await withLittleMemory();
    const abort = new AbortController();
    const sends = [watch(all.producer.send(record(sized('2', 3_500)))), send(all, '3', { partition: 1 })];
    watch(all.producer.send(record('4'), { signal: abort.signal }));
    abort.abort();
    const ready = watch(all.producer.ready());
    await all.runtime.runUntilSettled(all.producer.close({ timeoutMs: 0 }));
    expect(sends).toMatchObject([-1, 1].map((partition) => ({ error: { ...notSent, partition } })));
    expect(ready).toHaveProperty('value');
    expect(all.producer.stats()).toMatchObject({ waitingRecords: 0, pendingRecords: 0, recordsRefused: 3 });
  });

  test('a record whose partition disappears meanwhile goes to one that the topic still has', async () => {
    const all = await withLittleMemory({ partitioner: (_, partitionCount) => partitionCount - 1 });
    watch(all.producer.send(record(sized('2', 3_500))));
    all.transport.topics = { payments: [1] };
    await refreshMetadata(all);
    await all.runtime.advance(500);
    all.first.respond();
    expect((await nextRequest(all)).batch).toMatchObject({ partition: 0, values: [sized('2', 3_500)] });
  });

  test('C10: a record’s topic is not dropped as idle meanwhile, so its partition keeps one sequence', async () => {
    const all = await bench(
      { ...small, metadataMaxAgeMs: 500 },
      new ScriptedTransport({ payments: [1], invoices: [2] }),
    );
    const { runtime, transport } = all;
    send(all, '1', { topic: 'invoices' });
    (await nextRequest(all)).respond();
    await runtime.settle();
    transport.onProduce = (request) => request.refuse('NOT_ENOUGH_REPLICAS');
    await inFlight(all, sized('retried', 3_500));
    send(all, sized('2', 3_500), { topic: 'invoices' });
    await runtime.advance(3_000);
    transport.take();
    acknowledgeAll(all);
    await runtime.run({ until: () => all.producer.stats().pendingRecords === 0, maxSteps: 100 });
    expect(transport.take().at(-1)!.batch).toMatchObject({ topic: 'invoices', epoch: 0, baseSequence: 1 });
    send(all, '3', { topic: 'invoices' });
    expect((await nextRequest(all)).batch).toMatchObject({ epoch: 0, baseSequence: 2 });
  });

  test('flush waits until a record that was waiting is stored, and not for a later record', async () => {
    const all = await withLittleMemory();
    send(all, sized('2', 3_500));
    const flushed = watch(all.producer.flush());
    send(all, sized('3', 3_500));
    all.first.respond();
    const second = await nextRequest(all);
    expect(flushed).toStrictEqual({});
    second.respond();
    await all.runtime.settle();
    expect(flushed).toHaveProperty('value');
    acknowledgeAll(all);
    await all.runtime.runUntilSettled(all.producer.flush());
    expect(all.producer.stats().pendingRecords).toBe(0);
  });
});

describe('C14: ready()', () => {
  test('enqueue returns true while half of bufferMemory is free, and ready() resolves only when it is again', async () => {
    const all = await benchWithOpenGate({ bufferMemory: 8_192, maxRequestSize: 2_048, lingerMs: 0 });
    const { producer, runtime, transport } = all;
    const results = ['a', 'b', 'c', 'd'].map((label) => producer.enqueue(record(sized(label, 1_900))));
    expect(results).toEqual([true, true, false, false]);
    const ready = watch(producer.ready());
    await runtime.settle();
    const [first, second] = transport.take();
    first!.respond();
    await runtime.settle();
    expect(ready).toStrictEqual({});
    second!.respond();
    await runtime.settle();
    expect(ready).toHaveProperty('value');
  });

  test('ready() does not resolve while a large record waits for memory, although half of it is free', async () => {
    const all = await benchWithOpenGate({ bufferMemory: 10_000, maxRequestSize: 10_000, batchSize: 4_096 });
    await inFlight(all, 'a');
    send(all, sized('b', 9_000));
    const ready = watch(all.producer.ready());
    await all.runtime.settle();
    expect(ready).toStrictEqual({});
  });
});

describe('C14: records that wait for metadata', () => {
  test('enqueued records count against bufferMemory until they are stored, and those of send do not', async () => {
    const all = await bench({ bufferMemory: 4_096, maxRequestSize: 4_096 });
    const { producer, runtime } = all;
    const release = holdMetadata(all);
    send(all, sized('a', 3_000));
    expect(producer.stats().bufferUsedBytes).toBe(0);
    for (const label of ['b', 'c']) producer.enqueue(record(sized(label, 1_978)));
    expect(producer.stats().bufferUsedBytes).toBe(4_096);
    expect(() => producer.enqueue(record('d'))).toThrow(
      expect.objectContaining({ code: 'BUFFER_FULL', message: expect.stringContaining('topic payments') }),
    );
    await runtime.runUntilSettled(producer.close({ timeoutMs: 0 }));
    release();
    expect(producer.stats()).toMatchObject({ bufferUsedBytes: 0, unhandledFailures: 2 });
  });

  test('enqueued records are stored in order if they must then also wait for memory, and free all of it', async () => {
    const all = await withLittleMemory();
    all.producer.enqueue({ topic: 'invoices', value: sized('2', 800) });
    all.producer.enqueue({ topic: 'invoices', value: sized('3', 800) });
    await all.runtime.advance(100);
    expect(all.producer.stats().bufferUsedBytes).toBeLessThanOrEqual(6_000);
    const stored = acknowledgeAll(all);
    all.first.respond();
    await all.runtime.advance(100);
    expect(labelsOf(stored)).toEqual(['2', '3']);
    expect(all.producer.stats()).toMatchObject({ bufferUsedBytes: 0, pendingRecords: 0 });
  });

  test('an aborted record is not sent, and the records around it are', async () => {
    const all = await bench();
    const abort = new AbortController();
    send(all, 'a');
    watch(all.producer.send(record('b'), { signal: abort.signal }));
    send(all, 'c');
    abort.abort();
    expect((await nextRequest(all)).batch.values).toEqual(['a', 'c']);
  });

  test('two flushes both wait for the batch that holds their records', async () => {
    const all = await benchWithOpenGate({ lingerMs: 10_000 }, new ScriptedTransport({ payments: [1] }));
    const { producer, runtime, transport } = all;
    await runtime.advance(200);
    transport.topics = { payments: [1, 1] };
    const release = holdMetadata(all);
    send(all, 'a', { partition: 1 });
    const flushed = watch(producer.flush());
    send(all, 'b', { partition: 1 });
    const flushedAgain = watch(producer.flush());
    release();
    const request = await nextRequest(all);
    expect(request.batch.values).toEqual(['a', 'b']);
    expect([flushed, flushedAgain]).toStrictEqual([{}, {}]);
    request.respond();
    await runtime.settle();
    expect([flushed, flushedAgain]).toStrictEqual([{ value: undefined }, { value: undefined }]);
  });

  test.each(['returns', 'throws'])(
    'C13: a record that is aborted by a partitioner which then %s fails once, and is not sent',
    async (how) => {
      const abort = new AbortController();
      const partitioner = ({ value }: { value: unknown }): number => {
        if (value !== 'b') return 0;
        abort.abort();
        if (how === 'throws') throw new Error('no partition');
        return 0;
      };
      const all = await bench({ partitioner });
      for (const value of ['a', 'b', 'c'])
        watch(all.producer.send(record(value), value === 'b' ? { signal: abort.signal } : {}));
      expect((await nextRequest(all)).batch.values).toEqual(['a', 'c']);
      expect(all.producer.stats()).toMatchObject({ recordsRefused: 1, waitingRecords: 0, pendingRecords: 2 });
    },
  );

  test('a record that is aborted while the batch before it is being compressed is not sent', async () => {
    const abort = new AbortController();
    const compress = (bytes: Uint8Array): Uint8Array => {
      abort.abort();
      return Buffer.from(bytes);
    };
    const compression: CompressionCodec = { name: 'aborting', id: 1, compress, decompress: (bytes) => bytes };
    const all = await bench(
      { compression, batchSize: 512 },
      Object.assign(new ScriptedTransport(), { codecs: [compression] }),
    );
    const stored = acknowledgeAll(all);
    send(all, sized('a', 400));
    const aborted = watch(all.producer.send(record(sized('b', 400)), { signal: abort.signal }));
    await all.runtime.advance(100);
    expect(aborted.error).toMatchObject({ name: 'AbortError' });
    expect(labelsOf(stored)).toEqual(['a']);
  });

  test('a record is sent with the key and the partition that it had at the call, even if they are getters', async () => {
    const key = Buffer.from('key');
    class Payment {
      readonly topic = 'payments';
      readonly value = 'a';
      get key(): Buffer {
        return key;
      }
      get partition(): number {
        return 4;
      }
    }
    const all = await bench({ partitioner: () => 0 }, new ScriptedTransport({ payments: [1, 1, 1, 1, 1] }));
    watch(all.producer.send(new Payment()));
    key.fill('X');
    const { partition, hex } = (await nextRequest(all)).batch;
    expect([partition, String(decodeRecordBatch(Buffer.from(hex, 'hex')).records[0]!.key)]).toEqual([4, 'key']);
  });

  test('a record that times out reports its partition, or -1, and ends a flush', async () => {
    const all = await bench({ maxBlockMs: 500 });
    const { producer, runtime, events } = all;
    holdMetadata(all);
    const sends = [watch(producer.send(record('a'))), send(all, 'b', { partition: 2 })];
    producer.enqueue(record('c'));
    producer.enqueue({ ...record('d'), partition: 2 });
    const flushed = watch(producer.flush());
    await runtime.advance(500);
    const timedOut = { ...notSent, code: 'METADATA_TIMEOUT', retriable: true };
    expect(sends).toMatchObject([-1, 2].map((partition) => ({ error: { ...timedOut, partition } })));
    expect(sends[0]!.error).not.toHaveProperty('cause');
    expect(String(sends[0]!.error)).toContain('maxBlockMs (500 ms)');
    expect(events).toMatchObject([-1, 2].map((partition) => ({ type: 'unheard-failures', partition, records: 1 })));
    expect(flushed).toHaveProperty('value');
  });

  test('health() dates a topic’s wait from its oldest waiting record', async () => {
    const all = await bench();
    holdMetadata(all);
    await all.runtime.advance(10_000);
    const since = new Date(all.runtime.wallClockMs()).toISOString();
    send(all, 'a');
    await all.runtime.advance(20_000);
    send(all, 'b');
    await all.runtime.advance(5_000);
    expect(all.producer.health().blocked).toContainEqual(expect.objectContaining({ name: 'topic payments', since }));
  });

  test.each([
    ['pairs', (bytes: Buffer) => [['a', bytes] as const, ['a', 'text'] as const, ['b', bytes] as const]],
    ['an object with a list', (bytes: Buffer) => ({ a: [bytes, 'text'], b: bytes })],
  ])('headers that are given as %s are sent as they were at the call', async (_, headersOf) => {
    const all = await bench();
    const bytes = Buffer.from('bytes');
    send(all, 'a', { headers: headersOf(bytes) });
    bytes.fill('X');
    const [sent] = decodeRecordBatch(Buffer.from((await nextRequest(all)).batch.hex, 'hex')).records;
    expect(sent!.headers.map(([name, value]) => `${name}=${value}`)).toEqual(['a=bytes', 'a=text', 'b=bytes']);
  });
});

test('C19: records with old timestamps cause one warning, which names their topic', async () => {
  const { logger, warnings } = warningLog();
  const all = await bench({ logger });
  for (const value of ['a', 'b']) send(all, value, { timestamp: 0 });
  expect(warnings).toMatchObject([{ code: 'SENDONCE_RETRIES_UNPROTECTED', topic: 'payments' }]);
});

test('a record that fits in memory only without a hook’s headers is refused, and not sent without them', async () => {
  const all = await withLittleMemory({
    hooks: { onRecord: ({ value }) => (value === '2' ? { headers: { large: sized('', 2_000) } } : undefined) },
  });
  expect(() => all.producer.enqueue(record('2'))).toThrow(expect.objectContaining({ code: 'BUFFER_FULL' }));
});

describe('partitionFor', () => {
  test('requests a new topic’s metadata at once, even right after another request', async () => {
    const all = await benchWithOpenGate({}, new ScriptedTransport({ payments: [1], invoices: [1] }));
    const asked = watch(Promise.resolve(all.producer.partitionFor({ topic: 'invoices', value: 'a' })));
    await all.runtime.settle();
    expect(asked).toEqual({ value: 0 });
  });

  test('waits for the topic’s metadata, and then answers at once with the partition that send uses', async () => {
    const all = await bench({}, new ScriptedTransport({ payments: [1, 1, 1, 1, 1] }));
    const keyed = { ...record('a'), key: 'account-7' };
    const partition = await all.runtime.runUntilSettled(Promise.resolve(all.producer.partitionFor(keyed)));
    expect(all.producer.partitionFor(keyed)).toBe(partition);
    expect(all.producer.stats().deadlines).toBe(0);
    watch(all.producer.send(keyed));
    expect((await nextRequest(all)).batch.partition).toBe(partition);
  });

  test('keeps asking for a missing topic, and rejects with UNKNOWN_TOPIC after maxBlockMs', async () => {
    const { producer, runtime, transport } = await bench({ maxBlockMs: 500 }, new ScriptedTransport({}));
    const asked = watch(Promise.resolve(producer.partitionFor(record('a'))));
    await runtime.advance(499);
    expect(asked).toStrictEqual({});
    expect(transport.metadataRequests.length).toBeGreaterThan(1);
    await runtime.advance(5_000);
    expect(runtime.pendingTasks).toBe(0);
    expect(asked.error).toMatchObject({ ...notSent, code: 'UNKNOWN_TOPIC', partition: -1, retriable: true });
    expect(String(asked.error)).toContain('Create it');
  });

  test('rejects when the producer is closed', async () => {
    const all = await bench();
    holdMetadata(all);
    const asked = watch(Promise.resolve(all.producer.partitionFor(record('a'))));
    await all.runtime.runUntilSettled(all.producer.close());
    expect(asked.error).toMatchObject({ code: 'PRODUCER_CLOSED', partition: -1 });
  });
});

describe('minAttempts, with which the KafkaJS-compatible producer waits for slow brokers beyond maxBlockMs', () => {
  const patient = { maxBlockMs: 50, minAttempts: 2 } as Partial<ProducerOptions>;
  const calls: [string, (all: Bench) => Promise<unknown>][] = [
    ['send', ({ producer }) => producer.send(record('a'))],
    ['partitionFor', async ({ producer }) => producer.partitionFor(record('a'))],
  ];

  test.each(calls)('%s succeeds after a slow metadata response', async (_, call) => {
    const all = await bench(patient);
    const release = holdMetadata(all);
    acknowledgeAll(all);
    const outcome = watch(call(all));
    await all.runtime.advance(2_000);
    release();
    await all.runtime.settle();
    expect(outcome).toHaveProperty('value');
  });

  test.each(calls)('%s fails once that many metadata requests have failed', async (_, call) => {
    const all = await bench({ ...patient, retryBackoffMs: 1_000 });
    all.transport.onMetadata = () => Promise.reject(new TransportError('No broker responds.', { sent: 'no' }));
    const outcome = watch(call(all));
    await all.runtime.advance(700);
    expect(outcome).toStrictEqual({});
    await all.runtime.advance(900);
    expect(outcome.error).toMatchObject({ code: 'METADATA_TIMEOUT' });
  });

  test('a record waits for memory until that many attempts to write to its partition have failed', async () => {
    const all = await withLittleMemory(patient);
    const waiting = send(all, sized('2', 3_500));
    await all.runtime.advance(2_000);
    expect(waiting).toStrictEqual({});
    all.transport.onProduce = (request) => request.refuse('NOT_ENOUGH_REPLICAS');
    all.transport.onProduce(all.first);
    await all.runtime.advance(1_000);
    expect(waiting.error).toMatchObject({ code: 'BUFFER_FULL' });
  });
});

test('a record that waits for memory keeps the partition that was chosen when it was sent', async () => {
  let next = 0;
  const all = await withLittleMemory({ partitioner: () => next++ % 2 });
  const waiting = ['2', '3'].map((label) => watch(all.producer.send(record(sized(label, 3_500)))));
  all.first.respond();
  acknowledgeAll(all);
  await all.runtime.advance(100);
  expect([next, waiting]).toMatchObject([2, [{ value: { partition: 0 } }, { value: { partition: 1 } }]]);
});

test('C13: a record that waits for memory is not sent once close has given up on it', async () => {
  const all = await withLittleMemory();
  const waiting = send(all, sized('2', 3_500));
  await all.runtime.runUntilSettled(all.producer.close({ timeoutMs: 0 }));
  expect(waiting.error).toMatchObject(notSent);
  expect(all.transport.requests).toEqual([]);
});

test('a record that waits for its topic is partitioned in its caller’s async context', async () => {
  const tenant = new AsyncLocalStorage<number>();
  const all = await bench({ partitioner: () => tenant.getStore()! }, new ScriptedTransport({ payments: [1, 1] }));
  acknowledgeAll(all);
  const sends = [1, 0].map((id) => tenant.run(id, () => watch(all.producer.send(record('a')))));
  await all.runtime.advance(100);
  expect(sends).toMatchObject([{ value: { partition: 1 } }, { value: { partition: 0 } }]);
});
