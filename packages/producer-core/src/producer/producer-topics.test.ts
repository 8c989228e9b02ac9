import { TransportError } from '@sendonce/foundation';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { bench } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const record = (value: string) => ({ topic: 'payments', value });

describe('topic and partition metadata', () => {
  test("when a record is sent to a missing topic, the producer emits the 'topic-missing' hook event within seconds, and fails the send with UNKNOWN_TOPIC after maxBlockMs", async () => {
    const transport = new ScriptedTransport({});
    const { producer, runtime, events } = await bench({}, transport);
    const missing = watch(producer.send({ topic: 'typo', value: 'a' }));
    await runtime.advance(3_000);
    expect(events).toEqual([{ type: 'topic-missing', topic: 'typo' }]);
    await runtime.advance(56_999);
    expect(missing).toEqual({});
    await runtime.advance(1);
    expect(missing.error).toMatchObject({ code: 'UNKNOWN_TOPIC', deliveryStatus: 'not-stored', retriable: true });
    expect((missing.error as Error).message).toContain('typo');
    expect(events).toHaveLength(1);
    transport.metadataRequests = [];
    await runtime.advance(60_000);
    expect(transport.metadataRequests.length).toBeLessThan(2);
  });

  test('a send to a missing topic resolves after the topic is created, even if the leader answers UNKNOWN_TOPIC_OR_PARTITION at first', async () => {
    const transport = new ScriptedTransport({});
    const { producer, runtime } = await bench({}, transport);
    const late = watch(producer.send({ topic: 'late', value: 'b' }));
    await runtime.advance(30_000);
    transport.topics = { late: [1] };
    transport.onProduce = (request) => request.refuse('UNKNOWN_TOPIC_OR_PARTITION');
    await runtime.advance(20_000);
    expect(late).toEqual({});
    transport.onProduce = (request) => request.respond({ baseOffset: 0n });
    await runtime.advance(2_000);
    expect(late.value?.offset).toBe(0n);
  });

  test('a send to a missing partition fails with UNKNOWN_PARTITION, and succeeds once the partition has been added', async () => {
    const { producer, runtime, transport } = await bench();
    transport.onProduce = (request) => request.respond({ baseOffset: 0n });
    watch(producer.send(record('a')));
    await runtime.advance(1_000);
    const missing = watch(producer.send({ ...record('b'), partition: 1 }));
    await runtime.advance(1_000);
    expect(missing.error).toMatchObject({ code: 'UNKNOWN_PARTITION', deliveryStatus: 'not-stored', partition: 1 });
    transport.topics = { payments: [1, 1] };
    await runtime.advance(1_000);
    const added = watch(producer.send({ ...record('c'), partition: 1 }));
    await runtime.advance(1_000);
    expect(added.value).toMatchObject({ partition: 1 });
  });

  test('records that wait for metadata are sent in the order in which the application passed them to the producer', async () => {
    const { producer, runtime, transport } = await bench();
    for (const value of ['a', 'b', 'c']) producer.enqueue(record(value));
    watch(producer.send(record('d')));
    await runtime.settle();
    expect(transport.only().batch.values).toEqual(['a', 'b', 'c', 'd']);
  });

  test('a record that the partitioner itself enqueues is sent after all records that were enqueued earlier', async () => {
    const { producer, runtime, transport } = await bench({
      partitioner: ({ value }) => {
        if (value === 'a') producer.enqueue(record('of the partitioner'));
        return 0;
      },
    });
    for (const value of ['a', 'b', 'c']) producer.enqueue(record(value));
    await runtime.settle();
    expect(transport.only().batch.values).toEqual(['a', 'b', 'c', 'of the partitioner']);
  });

  test('enqueue copies a record’s bytes at once, even if the record must wait for metadata', async () => {
    const { producer, runtime, transport } = await bench();
    const buffer = Buffer.from('first');
    producer.enqueue({ topic: 'payments', value: buffer });
    buffer.write('later');
    await runtime.settle();
    expect(transport.only().batch.values).toEqual(['first']);
  });

  test('a send that gets no metadata within maxBlockMs fails with METADATA_TIMEOUT, with the last error as its cause', async () => {
    const transport = new ScriptedTransport();
    transport.onMetadata = async () => {
      throw new TransportError('connect ECONNREFUSED 127.0.0.1:1', { sent: 'no' });
    };
    const { producer, runtime } = await bench({ maxBlockMs: 700 }, transport);
    const sent = watch(producer.send(record('a')));
    await runtime.advance(800);
    expect(sent.error).toMatchObject({
      code: 'METADATA_TIMEOUT',
      deliveryStatus: 'not-stored',
      cause: { code: 'TRANSPORT' },
    });
  });

  test('a send fails with AUTHENTICATION_FAILED when the broker rejects the credentials on a metadata request', async () => {
    const transport = new ScriptedTransport();
    transport.onMetadata = async () => {
      throw new TransportError('No.', { sent: 'no', code: 'AUTHENTICATION_FAILED', retriable: false });
    };
    const { producer, runtime } = await bench({}, transport);
    const sent = watch(producer.send(record('a')));
    await runtime.advance(100);
    expect(sent.error).toMatchObject({ code: 'AUTHENTICATION_FAILED', deliveryStatus: 'not-stored', retriable: false });
  });
});

describe('detecting recreated topics and truncated logs', () => {
  test('the producer follows a recreated topic’s leader despite its lower leader epoch, and emits topic-recreated', async () => {
    const transport = new ScriptedTransport();
    transport.topicId = 'first';
    transport.leaderEpoch = 7;
    const { producer, runtime, events } = await bench({}, transport);
    const before = watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().respond({ baseOffset: 900n });
    await runtime.settle();
    expect(before.value).toBeDefined();

    transport.topicId = 'second';
    transport.topics = { payments: [2] };
    transport.leaderEpoch = 0;
    const after = watch(producer.send(record('b')));
    await runtime.settle();
    transport.only().refuse('UNKNOWN_TOPIC_ID');
    await runtime.advance(500);
    const again = transport.only();
    expect(again.brokerId).toBe(2);
    again.respond({ baseOffset: 0n });
    await runtime.settle();
    expect(after.value?.offset).toBe(0n);
    expect(events.filter(({ type }) => type === 'topic-recreated')).toHaveLength(1);
    expect(events.filter(({ type }) => type === 'data-loss-suspected')).toEqual([]);
  });

  test('when a topic is recreated with fewer partitions, new records go only to the remaining partitions, and close() fails a removed partition’s pending record', async () => {
    const transport = new ScriptedTransport({ payments: [1, 1, 1] });
    transport.topicId = 'first';
    const { producer, runtime } = await bench({ lingerMs: 0 }, transport);
    const old = watch(producer.send({ ...record('a'), partition: 2 }));
    await runtime.settle();
    const sent = transport.only();

    transport.topicId = 'second';
    transport.topics = { payments: [1] };
    sent.refuse('UNKNOWN_TOPIC_OR_PARTITION');
    await runtime.advance(200);
    transport.take();
    const afterRecreation = Array.from({ length: 20 }, (_, key) =>
      watch(producer.send({ topic: 'payments', key: `${key}`, value: 'b' })),
    );
    await runtime.settle();
    const forNew = transport.only();
    expect(forNew.batch.partition).toBe(0);
    forNew.respond();
    await runtime.settle();
    expect(afterRecreation.every(({ value }) => value !== undefined)).toBe(true);

    const closing = watch(producer.close({ timeoutMs: 0 }));
    await runtime.advance(1);
    expect(closing).toHaveProperty('value');
    expect(old.error).toMatchObject({ code: 'PRODUCER_CLOSED', deliveryStatus: 'unknown' });
  });

  test('when a batch is acknowledged at a lower offset than the batch before it, and the topic was not recreated, the producer reports suspected data loss', async () => {
    const { producer, runtime, transport, events } = await bench();
    watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().respond({ baseOffset: 900n });
    await runtime.settle();
    watch(producer.send(record('b')));
    await runtime.settle();
    transport.only().respond({ baseOffset: 5n });
    await runtime.settle();
    expect(events).toContainEqual({
      type: 'data-loss-suspected',
      topic: 'payments',
      partition: 0,
      trigger: 'offset-went-back',
    });
    expect(producer.stats().dataLossSuspected).toBe(1);
  });

  test('the producer counts every log truncation in dataLossSuspected, but warns at most once a minute', async () => {
    const warnings: string[] = [];
    const { producer, runtime, transport } = await bench({
      logger: { info: () => {}, warn: (message) => warnings.push(message) },
    });
    transport.onProduce = (request) => request.respond({ baseOffset: 0n });
    const sendTwice = async (): Promise<void> => {
      for (let count = 0; count < 2; count++) await Promise.all([producer.send(record('a')), runtime.advance(100)]);
    };
    await sendTwice();
    await sendTwice();
    expect(producer.stats().dataLossSuspected).toBe(3);
    expect(warnings).toHaveLength(1);
    await runtime.advance(60_000);
    await sendTwice();
    expect(warnings).toHaveLength(2);
  });
});
