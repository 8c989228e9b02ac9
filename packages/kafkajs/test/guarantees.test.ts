import { AsyncLocalStorage } from 'node:async_hooks';
import { forwarded, protocolErrorCodes } from '@sendonce/producer-core/transport';
import original, { type KafkaConfig, type Message, type ProducerConfig, type ProducerRecord } from 'kafkajs-original';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Kafka } from '../src/index.ts';
import { eventually, startCluster } from './cluster.testkit.ts';

// What the drop-in does differently from kafkajs. What they share is in compatibility.ci.test.ts.

const { CompressionCodecs, CompressionTypes, KafkaJSNonRetriableError } = original;
const start = startCluster.bind(null, { ...original, Kafka });
const message = (value: string): ProducerRecord => ({ topic: 'one', messages: [{ value }] });
const numbers = (count: number): string[] => Array.from({ length: count }, (_, index) => String(index));

describe('one write per message', () => {
  test.each([{}, { acks: 1 }, { compression: CompressionTypes.GZIP }])(
    'after a lost response, with %j',
    async (options) => {
      const { connect, cluster, values } = await start();
      const producer = await connect({ idempotent: false });
      cluster.faults.resetConnection({}, 'after');
      expect(await producer.send({ ...message('a'), ...options })).toMatchObject([{ baseOffset: '0' }]);
      expect(values()).toEqual(['a']);
    },
  );

  test('also through a proxy of the client, as lazy providers and tracers make', async () => {
    const { connect, client, cluster, values } = await start();
    const producer = await connect({}, new Proxy(client(), {}));
    cluster.faults.resetConnection({}, 'after');
    await producer.send(message('a'));
    expect(values()).toEqual(['a']);
  });

  test('instances of the original class keep their producer, which writes twice', async () => {
    const { connect, cluster, values } = await startCluster(original);
    const producer = await connect();
    cluster.faults.resetConnection({}, 'after');
    await producer.send(message('a'));
    expect(values()).toEqual(['a', 'a']);
  });

  test('overlapping calls with different options keep their order through failures', async () => {
    const { connect, cluster, values } = await start();
    const producer = await connect();
    cluster.faults.resetConnection({ nth: 2 }, 'after');
    cluster.faults.resetConnection({ nth: 5 }, 'before');
    cluster.faults.injectError(protocolErrorCodes.NOT_ENOUGH_REPLICAS, { nth: 8 });
    const options = [{}, { acks: 1 }, { timeout: 900 }, { compression: 1 }, { compression: 1, acks: 1 }];
    await Promise.all(numbers(60).map((value, index) => producer.send({ ...message(value), ...options[index % 5] })));
    expect(values()).toEqual(numbers(60));
  });

  test('a call that waits for metadata or for other calls runs the partitioner in its own async context', async () => {
    const { connect } = await start();
    const storage = new AsyncLocalStorage<string>();
    onTestFinished(() => storage.disable());
    const seen: unknown[][] = [];
    const producer = await connect({
      createPartitioner: () => (given) => {
        seen.push([given.message.value, storage.getStore()]);
        return 0;
      },
    });
    const options = [{}, {}, { compression: 1 }, { compression: 1 }, { acks: 0 }, { acks: 0 }];
    const send = (value: string, index: number) => producer.send({ ...message(value), ...options[index] });
    await Promise.all(numbers(6).map((value, index) => storage.run(value, send, value, index)));
    expect(seen).toEqual(numbers(6).map((value) => [value, value]));
  });

  test('calls with acks 0 keep their order, and do not wait for a response', async () => {
    const { connect, cluster, values } = await start();
    const producer = await connect();
    await Promise.all(numbers(9).map((value, index) => producer.send({ ...message(value), acks: index % 2 ? 0 : -1 })));
    expect(values()).toEqual(numbers(9));
    cluster.broker(1).pause();
    expect(await producer.send({ ...message('last'), acks: 0 })).toEqual([]);
  });

  test('overlapping calls with acks 0 keep their order, and a missing topic fails only its own', async () => {
    const { connect, values } = await start();
    const producer = await connect({ allowAutoTopicCreation: false, retry: { retries: 0 } });
    const missing = numbers(20).map((value) =>
      producer.send({ topic: 'missing', acks: 0, messages: [{ value }] }).catch(({ cause }) => cause.type),
    );
    await Promise.all(numbers(300).map((value) => producer.send({ ...message(value), acks: 0, compression: 1 })));
    await eventually(() => values()).toEqual(numbers(300));
    expect(new Set(await Promise.all(missing))).toEqual(new Set(['UNKNOWN_TOPIC_OR_PARTITION']));
  });

  test('nothing is sent without a producer ID', async () => {
    const { connect, cluster, values } = await start();
    cluster.faults.injectError(protocolErrorCodes.CLUSTER_AUTHORIZATION_FAILED, { api: 'initProducerId', times: 2 });
    await expect((await connect()).send(message('a'))).rejects.toMatchObject({ type: 'CLUSTER_AUTHORIZATION_FAILED' });
    expect(values()).toEqual([]);
  });

  test('once the metadata is outdated, a partitioner gets the added partitions and the message as it was given', async () => {
    const { connect, cluster } = await start();
    const seen: Message[] = [];
    const producer = await connect({
      metadataMaxAge: 1,
      createPartitioner: () => (given) => {
        seen.push(given.message);
        return given.partitionMetadata.length - 1;
      },
    });
    const record = { topic: 'one', messages: [{ value: 'a', headers: { tenant: '7' } }] };
    await producer.send(record);
    const sentAtMs = performance.now();
    cluster.addPartitions('one', 4);
    await eventually(() => performance.now() - sentAtMs).toBeGreaterThan(2);
    expect(await producer.send(record)).toMatchObject([{ partition: 3 }]);
    expect(seen).toEqual([record.messages[0], record.messages[0]]);
  });

  test('calls with acks 0 get a batch each, even if they wait for a refresh of the metadata', async () => {
    const { connect, cluster, values } = await start();
    const producer = await connect({ metadataMaxAge: 1 });
    await Promise.all(numbers(30).map((value) => producer.send({ ...message(value), acks: 0 })));
    await eventually(() => values()).toEqual(numbers(30));
    expect(cluster.dump('one', 0)).toHaveLength(30);
  });

  test('a forwarded record keeps its partition with a custom partitioner', async () => {
    const producer = await (await start()).connect({ createPartitioner: () => () => 1 });
    const { value } = forwarded({ topic: 'many', value: Buffer.from('a') });
    expect(await producer.send({ topic: 'many', messages: [{ value, partition: 7 }] })).toMatchObject([
      { partition: 7 },
    ]);
  });

  test('overlapping calls share a batch, which is split if it is too large', async () => {
    const { connect, cluster, values } = await start({ topics: { one: { maxMessageBytes: 500 } } });
    const producer = await connect();
    const results = await Promise.all(
      numbers(300).map((value) => producer.send({ ...message(value), compression: 1 })),
    );
    expect(results.map(([result]) => result!.baseOffset)).toEqual(numbers(300));
    expect(values()).toEqual(numbers(300));
    expect(cluster.dump('one', 0).length).toBeGreaterThan(1);
    expect(cluster.dump('one', 0).length).toBeLessThan(30);
  });

  test('a codec that fails rejects its call, and later calls succeed', async () => {
    const { connect, values } = await start();
    const producer = await connect();
    const unregistered = CompressionCodecs[CompressionTypes.LZ4];
    onTestFinished(() => void Object.assign(CompressionCodecs, { 3: unregistered }));
    Object.assign(CompressionCodecs, { 3: () => ({ compress: () => Promise.reject(new Error('broken')) }) });
    await producer.send(message('a'));
    const failed = producer.send({ ...message('b'), compression: CompressionTypes.LZ4 });
    const later = producer.send(message('c'));
    await expect(failed).rejects.toThrow('CompressionCodecs[3] failed: Error: broken');
    await later;
    expect(values()).toEqual(['a', 'c']);
  });

  test('disconnect() waits for pending calls', async () => {
    const { connect, values } = await start();
    const producer = await connect();
    const sent = numbers(4).map((value, index) => producer.send({ ...message(value), compression: index % 2 }));
    await producer.disconnect();
    expect(values()).toEqual(numbers(4));
    await Promise.all(sent);
  });

  test('disconnect() ends a connect() that is still retrying', async () => {
    const { client, cluster } = await start();
    cluster.broker(1).kill();
    const producer = client({ retry: { retries: Number.POSITIVE_INFINITY } }).producer();
    // It resolves: applications leave it unawaited, and in kafkajs disconnect() does not make it reject.
    await Promise.all([producer.connect(), producer.disconnect()]);
    await expect(producer.send(message('a'))).rejects.toThrow('The producer is disconnected');
  });

  test('disconnect() ends a connect() that waits for an earlier disconnect()', async () => {
    const { connect } = await start();
    const producer = await connect();
    await Promise.all([producer.disconnect(), producer.connect(), producer.disconnect()]);
    await expect(producer.send(message('a'))).rejects.toThrow('The producer is disconnected');
    await Promise.all([producer.disconnect(), producer.connect()]);
    await producer.send(message('b'));
  });
});

describe('transactions', () => {
  test('commit() includes sends that were not awaited', async () => {
    const { connect, values } = await start();
    const tx = await (await connect({ transactionalId: 'shop' })).transaction();
    for (const value of numbers(4)) void tx.send({ ...message(value), compression: Number(value) % 2 });
    await tx.commit();
    await eventually(() => values()).toEqual(numbers(4));
  });

  test('abort() rejects a send that still waits for its turn, and the next transaction is unaffected', async () => {
    const { connect, values } = await start();
    const producer = await connect({ transactionalId: 'shop' });
    const tx = await producer.transaction();
    const outside = producer.send(message('outside'));
    const rejected = expect(tx.send(message('aborted'))).rejects.toBeInstanceOf(original.KafkaJSError);
    await tx.abort();
    await Promise.all([outside, rejected]);
    const next = await producer.transaction();
    await next.send(message('next'));
    await next.commit();
    await eventually(() => values()).toEqual(['outside', 'next']);
  });

  test('a failed send prevents the commit; abort() then succeeds, and so does the next transaction', async () => {
    const { connect, cluster, values } = await start({ topics: { one: { maxMessageBytes: 1_000 } } });
    const producer = await connect({ transactionalId: 'shop' });
    const tx = await producer.transaction();
    await tx.send(message('a'));
    await tx.sendOffsets({
      consumerGroupId: 'g',
      topics: [{ topic: 'one', partitions: [{ partition: 0, offset: '1' }] }],
    });
    await expect(tx.send(message('x'.repeat(2_000)))).rejects.toMatchObject({ type: 'MESSAGE_TOO_LARGE' });
    await expect(tx.commit()).rejects.toMatchObject({ type: 'MESSAGE_TOO_LARGE' });
    await tx.abort();
    const next = await producer.transaction();
    await next.send(message('b'));
    await next.commit();
    await eventually(() => values()).toEqual(['b']);
    expect(cluster.committedOffset('g', 'one', 0)).toBeNull();
  });

  test('the coordinator gets transactionTimeout as it is', async () => {
    const { connect } = await start({ transactionMaxTimeoutMs: 30_000 });
    await (await connect({ transactionalId: 'a', transactionTimeout: 30_000 })).transaction();
    const tooLong = await connect({ transactionalId: 'b', transactionTimeout: 30_001 });
    await expect(tooLong.transaction()).rejects.toMatchObject({ type: 'INVALID_TRANSACTION_TIMEOUT' });
  });
});

describe('nothing is ignored silently', () => {
  test.each<[string, object, object]>([
    ['enforceRequestTimeout', { enforceRequestTimeout: false }, {}],
    ['requestTimeout', { requestTimeout: Number.NaN }, {}],
    ['retry', {}, { retry: 3 }],
    ['retry.retries', { retry: { retries: -1 } }, {}],
    ['maxInFlightRequests', {}, { maxInFlightRequests: 1.5 }],
    ['createPartitioner', {}, { createPartitioner: 'legacy' }],
    ['transactionTimeout', {}, { transactionTimeout: 'long' }],
    ['brokers', { brokers: [] }, {}],
    ['sasl.password', { sasl: { mechanism: 'plain', username: 'alice' } }, {}],
  ])('an invalid %s', async (name, client: Partial<KafkaConfig>, producer: ProducerConfig) => {
    const cluster = await start();
    const error = await cluster.connect(producer, cluster.client(client)).catch((error: unknown) => error);
    expect(error).toBeInstanceOf(KafkaJSNonRetriableError);
    expect((error as Error).message).toContain(name);
  });

  test.each<[string, object, object]>([
    ['acks', { acks: 2 }, {}],
    ['timeout', { timeout: -1 }, {}],
    ['compression', { compression: 'gzip' }, {}],
    ['message value', {}, { value: { amount: 1 } }],
    ['message key', {}, { key: 7 }],
    ['message header "trace"', {}, { headers: { trace: undefined } }],
    ['message headers', {}, { headers: new Map([['a', 'b']]) }],
    ['message timestamp', {}, { timestamp: 'yesterday' }],
    ['message partition', {}, { partition: -1 }],
  ])('an invalid %s rejects the whole call', async (name, options, fields) => {
    const { connect, values } = await start();
    const producer = await connect();
    const messages = [{ value: 'a' }, { value: 'b', ...fields }];
    await expect(producer.send({ topic: 'one', messages, ...options })).rejects.toThrow(`Invalid ${name}: `);
    await producer.disconnect();
    expect(values()).toEqual([]);
  });

  test('a version of Node that only kafkajs supports', async () => {
    const kafka = (await start()).client();
    const builtIn = Promise.try;
    Object.assign(Promise, { try: undefined });
    try {
      expect(() => kafka.producer()).toThrow(`requires Node 26 or later, not ${process.versions.node}`);
    } finally {
      Object.assign(Promise, { try: builtIn });
    }
  });

  test('a partition that does not exist', async () => {
    const producer = await (await start()).connect();
    await expect(producer.send({ topic: 'one', messages: [{ value: 'a', partition: 4 }] })).rejects.toMatchObject({
      type: 'UNKNOWN_TOPIC_OR_PARTITION',
      cause: { partition: 4 },
    });
  });

  test('the text "false" turns TLS off, with a warning that kafkajs reads it as true', async () => {
    const { connect, client } = await start();
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());
    const producer = await connect({}, client({ ssl: 'false' as unknown as boolean, retry: { retries: 0 } }));
    expect(await producer.send(message('a'))).toHaveLength(1);
    expect(warn.mock.calls).toEqual([[expect.stringContaining('Pass a boolean'), expect.anything()]]);
  });

  test('an option without effect is reported once', async () => {
    const { connect } = await start();
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());
    const producer = await connect({ lingerMs: 1, retry: { factor: 2 } } as ProducerConfig);
    for (const value of numbers(2)) await producer.send({ ...message(value), key: 'k' } as ProducerRecord);
    await producer.sendBatch({ topicMessages: [{ ...message('a'), acks: 1 } as ProducerRecord] });
    const consumed = { value: 'a', offset: '7', attributes: 0, batchContext: {} };
    await producer.send({ topic: 'one', messages: [consumed, { value: 'a', header: {} } as Message] });
    expect(warn.mock.calls.map(([text]) => String(text).split(',')[0])).toEqual([
      'producer() has no option "lingerMs"',
      'The producer’s retry has no option "factor"',
      'send() has no option "key"',
      'An entry of topicMessages has no option "acks"',
      'A message has no option "header"',
    ]);
  });
});
