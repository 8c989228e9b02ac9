import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { createProducer } from '../producer/create-producer.ts';
import { createSimulatedRuntime } from '../testing/index.ts';
import { bench, benchWithOpenGate, inFlight, refreshMetadata, send } from '../testkit/producer.testkit.ts';
import { ScriptedTransport, type SentBatch, type SentRequest } from '../testkit/scripted-transport.testkit.ts';

const record = (value: string) => ({ topic: 'payments', value });
/** Responds with UNKNOWN_TOPIC_OR_PARTITION to the batches that `isUnknown` selects, and stores the others. */
function responseWith(request: SentRequest, isUnknown: (batch: SentBatch) => boolean): void {
  request.injectError(
    request.batches.map((batch) => ({
      topic: batch.topic,
      partition: batch.partition,
      errorCode: isUnknown(batch) ? protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION : 0,
      baseOffset: isUnknown(batch) ? -1n : BigInt(batch.baseSequence),
      logAppendTimeMs: -1,
      logStartOffset: -1n,
    })),
  );
}

const silent = { info: () => {}, warn: () => {} };

describe('C11: a deleted topic', () => {
  test('the producer fails the topic’s records with UNKNOWN_TOPIC, even those awaiting a retry, and keeps sending to other topics', async () => {
    const transport = new ScriptedTransport({ payments: [1], other: [1] });
    const { producer, runtime } = await bench({ lingerMs: 0, retryBackoffMs: 20 }, transport);
    const warm = watch(producer.send(record('opens the gate')));
    await runtime.settle();
    transport.only().respond();
    await runtime.settle();
    expect(warm.value).toBeDefined();

    const first = watch(producer.send(record('a')));
    await runtime.settle();
    const second = watch(producer.send(record('b')));
    await runtime.settle();
    const [a, b] = transport.take();
    a!.lose();
    b!.refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
    await runtime.settle();
    delete transport.topics.payments;
    transport.onProduce = (request) => responseWith(request, ({ topic }) => topic === 'payments');
    await runtime.advance(20_000);
    expect(first.error).toMatchObject({ code: 'UNKNOWN_TOPIC' });
    expect(second.error).toMatchObject({ code: 'UNKNOWN_TOPIC' });
    expect(producer.state).toBe('ready');

    const other = watch(producer.send({ topic: 'other', value: 'c' }));
    await runtime.advance(10);
    expect(other.value).toBeDefined();
  });

  test('when the topic is recreated with fewer partitions, the producer assigns keyed records only to the partitions that now exist', async () => {
    const transport = new ScriptedTransport({ payments: [1, 1, 1, 1] });
    transport.topicId = 'first';
    const { producer, runtime } = await bench({}, transport);
    const toLast = (value: string) => watch(producer.send({ ...record(value), partition: 3 }));
    const warm = toLast('warm');
    await runtime.settle();
    transport.only().respond();
    await runtime.settle();
    expect(warm.value).toBeDefined();

    transport.onProduce = (request) => request.refuse('UNKNOWN_TOPIC_OR_PARTITION');
    const early = toLast('while it is gone');
    delete transport.topics.payments;
    await runtime.advance(20_000);
    expect(early.error).toMatchObject({ code: 'UNKNOWN_TOPIC' });

    transport.topics = { payments: [1, 1] };
    transport.topicId = 'second';
    transport.onProduce = (request) => responseWith(request, ({ partition }) => partition > 1);
    await Promise.all([runtime.advance(1_000), toLast('finds out')]);
    const keyed = Array.from({ length: 12 }, (_, key) =>
      watch(producer.send({ topic: 'payments', key: `key-${key}`, value: 'x' })),
    );
    await runtime.advance(1_000);
    expect(keyed.filter(({ value }) => value === undefined)).toEqual([]);
  });
});

test('C11: a record is still stored when a restarting broker reports its topic as unknown for a few seconds', async () => {
  const { producer, runtime, transport } = await benchWithOpenGate();
  const sent = watch(producer.send(record('a')));
  await runtime.settle();
  transport.topics = {};
  transport.onProduce = (request) => request.refuse('UNKNOWN_TOPIC_OR_PARTITION');
  transport.only().lose();
  await runtime.advance(6_000);
  transport.topics = { payments: [1] };
  transport.onProduce = (request) => request.respond();
  await runtime.advance(2_000);
  expect(sent.value).toBeDefined();
});

describe('C13: an enqueue() callback that resends its record after every failure', () => {
  test.each([
    ['a topic that does not exist', { topic: 'nowhere', value: 'x' }],
    ['a partition that does not exist', { topic: 'payments', partition: 9, value: 'x' }],
  ])('does not starve the event loop when the record is for %s', async (_, sent) => {
    const { producer, runtime } = await bench({ retryBackoffMs: 50, maxBlockMs: 1_000 });
    let failures = 0;
    const again = (error: Error | null): void => {
      if (error === null) return;
      if (++failures > 10_000) throw new Error('It kept the event loop');
      producer.enqueue(sent, again);
    };
    await runtime.advance(200);
    for (let count = 0; count < 2; count++) producer.enqueue(sent, again);
    await runtime.advance(1_000);
    await runtime.advance(10_000);
    expect(failures).toBeGreaterThan(0);
    expect(failures).toBeLessThan(10_000);
  });
});

describe('C14: a record for a partition that does not exist', () => {
  test('when metadata requests get no response, the record fails with METADATA_TIMEOUT, without delaying records for other partitions', async () => {
    const { producer, runtime, transport } = await bench({ maxBlockMs: 2_000 });
    transport.onProduce = (request) => request.respond();
    await Promise.all([producer.send(record('a')), runtime.advance(1_000)]);
    transport.onMetadata = () => new Promise(() => {});
    const missing = watch(producer.send({ ...record('b'), partition: 7 }));
    const healthy = watch(producer.send({ ...record('c'), partition: 0 }));
    await runtime.advance(10);
    expect(healthy.value).toBeDefined();
    await runtime.advance(2_000);
    expect(missing.error).toMatchObject({ code: 'METADATA_TIMEOUT', deliveryStatus: 'not-stored' });
  });
});

describe('a partition without a leader', () => {
  test('the producer keeps requesting metadata only while a record is waiting for that partition', async () => {
    const transport = new ScriptedTransport({ payments: [1, -1] });
    const { producer, runtime } = await bench({}, transport);
    transport.onProduce = (request) => request.respond();
    await Promise.all([producer.send({ ...record('a'), partition: 0 }), runtime.advance(1_000)]);
    transport.metadataRequests = [];
    await runtime.advance(60_000);
    expect(transport.metadataRequests).toEqual([]);
    expect(producer.stats().deadlines).toBe(0);

    const waits = watch(producer.send({ ...record('b'), partition: 1 }));
    await runtime.advance(1_000);
    expect(transport.metadataRequests.length).toBeGreaterThan(1);
    transport.topics = { payments: [1, 1] };
    await runtime.advance(2_000);
    expect(waits.value).toBeDefined();
  });
});

describe('C10: when InitProducerId gets no response', () => {
  const creating = (options: { readonly maxBlockMs?: number; readonly signal?: AbortSignal }) => {
    const transport = new ScriptedTransport();
    transport.onInitProducerId = () => new Promise(() => {});
    const runtime = createSimulatedRuntime({ seed: 1 });
    const { signal, ...rest } = options;
    const outcome = watch(
      createProducer({ transport, runtime, logger: silent, ...rest }, signal === undefined ? {} : { signal }),
    );
    return { outcome, runtime };
  };

  test('createProducer rejects with NO_PRODUCER_ID after maxBlockMs', async () => {
    const { outcome, runtime } = creating({ maxBlockMs: 300 });
    await runtime.advance(299);
    expect(outcome).toEqual({});
    await runtime.advance(2);
    expect(outcome.error).toMatchObject({ code: 'NO_PRODUCER_ID' });
  });

  test('createProducer rejects as soon as its signal is aborted', async () => {
    const controller = new AbortController();
    const { outcome, runtime } = creating({ signal: controller.signal });
    await runtime.advance(200);
    controller.abort(new Error('Enough.'));
    await runtime.settle();
    expect(outcome.error).toMatchObject({ message: 'Enough.' });
  });
});

describe('a partitioner', () => {
  test('is called once and sees the record’s custom fields, even if the record had to wait for metadata', async () => {
    const seen: unknown[] = [];
    const { producer, runtime, transport } = await bench({
      partitioner: (each) => {
        seen.push((each as { shard?: number }).shard);
        return 0;
      },
    });
    transport.onProduce = (request) => request.respond();
    const outcome = watch(producer.send({ ...record('a'), shard: 3 } as never));
    await runtime.advance(1_000);
    expect(outcome.value).toBeDefined();
    expect(seen).toEqual([3]);
  });

  test('is called only once per record, even while records wait for buffer memory', async () => {
    let calls = 0;
    const { producer, runtime, transport } = await bench({
      bufferMemory: 8_192,
      batchSize: 1_024,
      maxRequestSize: 4_096,
      partitioner: () => {
        calls++;
        return 0;
      },
    });
    await runtime.settle();
    transport.onProduce = (request) => request.respond();
    const outcomes = Array.from({ length: 60 }, () => watch(producer.send(record('x'.repeat(700)))));
    await runtime.advance(5_000);
    expect(outcomes.filter(({ value }) => value === undefined)).toEqual([]);
    expect(calls).toBe(60);
  });
});

test('stats() counts records that were rejected before entering a batch, and records that wait for metadata', async () => {
  const { producer, runtime } = await bench({ maxBlockMs: 500, retryBackoffMs: 50 });
  await runtime.settle();
  const outcomes = [
    watch(producer.send({ topic: 'nowhere', value: 'x' })),
    watch(producer.send({ topic: 'payments', value: 'x'.repeat(2_000_000) })),
    watch(producer.send({ topic: '', value: 'x' })),
  ];
  await runtime.settle();
  expect(producer.stats().waitingRecords).toBe(1);
  await runtime.advance(1_000);
  expect(outcomes.every(({ error }) => error !== undefined)).toBe(true);
  expect(producer.stats()).toMatchObject({ recordsRefused: 3, recordsNotStored: 0, waitingRecords: 0 });
  expect(JSON.parse(JSON.stringify(producer.stats()))).toEqual(producer.stats());
});

test('C9: when a topic becomes unusable, its batch in flight keeps its response, and the next record leaves no gap', async () => {
  const b = await bench({ batchSize: 512 });
  const { sends, request } = await inFlight(b, 'in flight');
  const queued = ['a', 'b', 'c'].map((letter) => send(b, letter.repeat(400)));
  const metadata = b.transport.describe(['payments']);
  const denied = { ...metadata.topics[0]!, errorCode: protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED, partitions: [] };
  b.transport.onMetadata = async () => ({ ...metadata, topics: [denied] });
  await refreshMetadata(b);
  expect(queued).toMatchObject(queued.map(() => ({ error: { deliveryStatus: 'not-stored' } })));
  expect(sends).toEqual([{}]);
  request.respond();
  b.transport.onMetadata = null;
  await b.runtime.advance(5_000);
  expect(sends).toMatchObject([{ value: { offset: 0n } }]);
  const next = await inFlight(b, 'next');
  expect(next.request.batch).toMatchObject({ values: ['next'], epoch: 0, baseSequence: 1 });
});
