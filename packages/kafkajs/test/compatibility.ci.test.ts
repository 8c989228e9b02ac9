import { execFileSync } from 'node:child_process';
import { connect as connectTcp } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { inspect } from 'node:util';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import kafkajs, {
  type ISocketFactory,
  type KafkaConfig,
  type Message,
  type PartitionerArgs,
  type ProducerRecord,
  type RequestEvent,
  type SASLOptions,
} from 'kafkajs';
import original from 'kafkajs-original';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Kafka } from '../src/index.ts';
import { eventually, type Library, startCluster } from './cluster.testkit.ts';

const message = (value: string): ProducerRecord => ({ topic: 'one', messages: [{ value }] });
const keyed = (count: number): Message[] =>
  Array.from({ length: count }, (_, i) => ({ key: 'é'.repeat(i % 7) + i, value: '' }));

/** Every test here passes with kafkajs itself. */
describe.each<[string, Library]>([
  ['kafkajs', kafkajs as unknown as Library],
  ['@sendonce/kafkajs', { ...original, Kafka }],
])('%s', (_, library) => {
  const { CompressionCodecs, CompressionTypes, Partitioners } = library;
  const start = startCluster.bind(null, library);

  describe('sending', () => {
    test('stores keys, values, headers and timestamps, and returns one result per partition', async () => {
      const { connect, read } = await start();
      const { sendBatch, send } = await connect();
      await send(message('first'));
      const timestamp = Date.now() - 1_000;
      const headers = { a: 'x', b: [Buffer.from('y'), 'z'] };
      const results = await sendBatch({
        topicMessages: [
          { topic: 'one', messages: [{ key: 'k', value: Buffer.from('v'), headers, timestamp: String(timestamp) }] },
          { topic: 'many', messages: [5, 2, 5].map((partition) => ({ partition, value: 'v' })) },
          { topic: 'one', messages: [{ value: null }] },
        ],
      });
      const common = { errorCode: 0, logAppendTime: '-1', logStartOffset: '0' };
      expect(results).toEqual([
        { topicName: 'one', partition: 0, baseOffset: '1', ...common },
        { topicName: 'many', partition: 2, baseOffset: '0', ...common },
        { topicName: 'many', partition: 5, baseOffset: '0', ...common },
      ]);
      const [, full, tombstone] = read('one');
      expect([String(full!.key), String(full!.value), full!.timestamp]).toEqual(['k', 'v', timestamp]);
      expect(full!.headers.map(String)).toEqual(['a,x', 'b,y', 'b,z']);
      expect(tombstone).toMatchObject({ key: null, value: null });
    });

    test.each<[object, object]>([
      [{ timestamp: new Date(5_000) }, { timestamp: 5_000 }],
      [{ timestamp: 5_000n }, { timestamp: 5_000 }],
      [{ headers: [] }, { headers: [] }],
      [{ headers: false }, { headers: [] }],
    ])('takes %o, although the types do not', async (fields, stored) => {
      const { connect, read } = await start();
      const producer = await connect({ metadataMaxAge: Number.POSITIVE_INFINITY });
      await producer.send({ topic: 'one', messages: [{ value: 'a', ...fields }] });
      expect(read('one')).toMatchObject([stored]);
    });

    test('reports the log append time and the log start offset', async () => {
      const { connect, read } = await start({ topics: { one: { timestampType: 'LogAppendTime', firstOffset: 40 } } });
      const [result] = await (await connect()).send(message('a'));
      const logAppendTime = String(read('one')[0]!.timestamp);
      expect(result).toMatchObject({ baseOffset: '40', logStartOffset: '40', logAppendTime });
    });

    test('resolves with nothing for no messages, and for acks 0', async () => {
      const { connect, values } = await start();
      const producer = await connect();
      expect(await producer.send({ topic: 'one', messages: [] })).toEqual([]);
      expect(await producer.sendBatch({})).toEqual([]);
      expect(await producer.send({ ...message('a'), acks: 0 })).toEqual([]);
      await eventually(() => values()).toEqual(['a']);
    });

    test('acks 1 needs only the leader; by default the broker waits `timeout` for the replicas', async () => {
      const topics = { one: { replicationFactor: 2, minInsyncReplicas: 2 } };
      const { connect, cluster } = await start({ brokers: 2, topics });
      const producer = await connect({ retry: { retries: 0 } });
      await producer.send(message('a'));
      cluster.broker(cluster.partition('one', 0).leader === 1 ? 2 : 1).pause();
      expect(await producer.send({ ...message('b'), acks: 1 })).toMatchObject([{ baseOffset: '1' }]);
      const response = new Promise<RequestEvent>((resolve) =>
        producer.on(producer.events.REQUEST, (event) => event.payload.apiName === 'Produce' && resolve(event)),
      );
      const settled = Promise.allSettled([producer.send({ ...message('c'), timeout: 10 })]);
      // The default `timeout`.
      expect((await response).payload.duration).toBeLessThan(29_000);
      for (const id of [1, 2]) cluster.broker(id).resume();
      await settled;
    });

    test('creates a missing topic, unless that is turned off', async () => {
      const { connect, client, values } = await start({ autoCreateTopics: true });
      await (await connect()).send({ topic: 'new', messages: [{ value: 'a' }] });
      expect(values('new')).toEqual(['a']);
      const strict = await connect(
        { allowAutoTopicCreation: false, retry: { retries: 0 } },
        client({ requestTimeout: 2_000 }),
      );
      await expect(strict.send({ topic: 'other', messages: [{ value: 'a' }] })).rejects.toThrow(
        'This server does not host this topic-partition',
      );
    });

    test('compresses per call, with gzip or a registered codec', async () => {
      const codec = {
        name: 'test',
        id: 2,
        compress: deflateRawSync,
        decompress: (bytes: Uint8Array) => inflateRawSync(bytes),
      } as const;
      const { connect, cluster, values } = await start({ codecs: [codec] });
      const producer = await connect();
      const snappy = { ...message('c'), compression: CompressionTypes.Snappy };
      await expect(producer.send(snappy)).rejects.toThrow('Snappy compression not implemented');
      const unregistered = CompressionCodecs[CompressionTypes.Snappy];
      onTestFinished(() => void Object.assign(CompressionCodecs, { 2: unregistered }));
      Object.assign(CompressionCodecs, {
        2: () => ({ compress: async ({ buffer }: { buffer: Buffer }) => deflateRawSync(buffer) }),
      });
      await producer.send(message('a'));
      await producer.send({ ...message('b'), compression: CompressionTypes.GZIP });
      await producer.send(snappy);
      expect(cluster.dump('one', 0).map(({ compresscodec }) => compresscodec)).toEqual(['none', 'gzip', 'snappy']);
      expect(values()).toEqual(['a', 'b', 'c']);
    });

    test('sends a record above 1 MiB if the topic accepts it', async () => {
      const { connect } = await start({ topics: { one: { maxMessageBytes: 3_000_000 } } });
      expect(await (await connect()).send(message('x'.repeat(2_000_000)))).toHaveLength(1);
    });
  });

  describe('partitioners', () => {
    test.each(['DefaultPartitioner', 'LegacyPartitioner'] as const)(
      '%s partitions keys as kafkajs does',
      async (name) => {
        const { connect, read } = await start();
        const producer = await connect({ createPartitioner: Partitioners[name] });
        const messages = [...keyed(200), { key: '', value: '' }];
        await producer.send({ topic: 'many', messages });
        const partitionMetadata = Array.from({ length: 12 }, (_, partitionId) => ({ partitionId, leader: 1 }));
        const choose = kafkajs.Partitioners[name]();
        const expected = messages.map((message) => [
          message.key,
          choose({ topic: 'many', partitionMetadata, message } as PartitionerArgs),
        ]);
        const stored = partitionMetadata.flatMap(({ partitionId }) =>
          read('many', partitionId).map(({ key }) => [String(key), partitionId]),
        );
        expect(Object.fromEntries(stored)).toEqual(Object.fromEntries(expected));
      },
    );

    test('messages without a key go round-robin', async () => {
      const producer = await (await start()).connect();
      expect(await producer.send({ topic: 'many', messages: Array(12).fill({ value: 'a' }) })).toHaveLength(12);
    });

    test('a custom one gets the message and the partition metadata, and overrules message.partition', async () => {
      const partitioner = vi.fn((_: PartitionerArgs) => 7);
      const producer = await (await start()).connect({ createPartitioner: () => partitioner });
      const messages = [{ value: 'a', partition: 1 }];
      expect(await producer.send({ topic: 'many', messages })).toMatchObject([{ partition: 7 }]);
      const [args] = partitioner.mock.lastCall!;
      expect(args.message).toBe(messages[0]);
      expect(args.topic).toBe('many');
      expect(args.partitionMetadata).toHaveLength(12);
      expect(args.partitionMetadata[3]).toEqual({
        ...{ partitionErrorCode: 0, partitionId: 3, leader: 1 },
        ...{ replicas: [1], isr: [1], offlineReplicas: [] },
      });
    });
  });

  describe('errors', () => {
    test.each([
      [{ topic: '' }, 'Invalid topic'],
      [{ topic: 'one' }, 'Invalid messages array [undefined] for topic "one"'],
      [{ topic: 'one', messages: [{ key: 'k' }] }, 'Invalid message without value for topic "one": {"key":"k"}'],
      [
        { ...message('a'), acks: 1 },
        "Not requiring ack for all messages invalidates the idempotent producer's EoS guarantees",
      ],
    ])('an invalid call: %j', async (record, text) => {
      const producer = await (await start()).connect({ idempotent: true });
      const error = await producer.send(record as ProducerRecord).catch((error: unknown) => error);
      expect(error).toBeInstanceOf(library.KafkaJSNonRetriableError);
      expect(error).toMatchObject({ message: text, retriable: false });
    });

    test('an idempotent producer without retries, an unknown event, and a transaction without an ID', async () => {
      const kafka = (await start()).client();
      expect(() => kafka.producer({ idempotent: true, retry: { retries: 0 } })).toThrow('must allow retries');
      expect(() => kafka.producer().on('nothing' as never, () => {})).toThrow('one of producer.events.CONNECT, ');
      await expect(kafka.producer().transaction()).rejects.toThrow('Must provide transactional id');
    });

    test('a record that the broker rejects', async () => {
      const { connect, cluster, values } = await start({ topics: { one: { maxMessageBytes: 1_000 } } });
      const producer = await connect();
      const error = await producer.send(message('x'.repeat(2_000))).catch((error: unknown) => error);
      expect(error).toBeInstanceOf(library.KafkaJSProtocolError);
      expect(error).toMatchObject({ type: 'MESSAGE_TOO_LARGE', code: 10, retriable: false });
      cluster.faults.injectError(protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED);
      await expect(producer.send(message('a'))).rejects.toMatchObject({ type: 'TOPIC_AUTHORIZATION_FAILED' });
      await expect(producer.send({ ...message('a'), topic: 'a b' })).rejects.toThrow('on an invalid topic');
      await producer.send(message('b'));
      expect(values()).toEqual(['b']);
    });

    test('retries that are used up', async () => {
      const { connect, client, cluster } = await start();
      const producer = await connect({ retry: { retries: 1 } }, client({ requestTimeout: 1_500 }));
      await producer.send(message('first'));
      cluster.faults.injectError(protocolErrorCodes.NOT_ENOUGH_REPLICAS, { times: 10_000 });
      const error = await producer.send(message('a')).catch((error: unknown) => error);
      expect(error).toBeInstanceOf(library.KafkaJSNumberOfRetriesExceeded);
      expect(error).toMatchObject({ retryCount: 1, cause: { type: 'NOT_ENOUGH_REPLICAS' } });
    });

    test('an unreachable cluster, which can be connected to later', async () => {
      const { client, cluster } = await start();
      // Only the client's retries apply to connect().
      const retry = { retries: Number.MAX_SAFE_INTEGER };
      const producer = client({ retry: { retries: 1, initialRetryTime: 5 } }).producer({ retry });
      onTestFinished(() => producer.disconnect());
      cluster.broker(1).kill();
      const error = await producer.connect().catch((error: unknown) => error);
      expect(error).toBeInstanceOf(library.KafkaJSNumberOfRetriesExceeded);
      expect(error).toMatchObject({ retryCount: 1, cause: expect.any(library.KafkaJSConnectionError) });
      cluster.broker(1).restart();
      await vi.waitFor(() => producer.connect(), 20_000);
    });
  });

  describe('connections and events', () => {
    test('sends only while connected, and connects again after disconnect()', async () => {
      const { client, values } = await start();
      const producer = client().producer();
      const seen: string[] = [];
      producer.on(producer.events.CONNECT, ({ type }) => seen.push(type));
      const remove = producer.on(producer.events.DISCONNECT, ({ type }) => seen.push(type));
      for (const value of ['a', 'b']) {
        await expect(producer.send(message('-'))).rejects.toThrow('The producer is disconnected');
        await producer.connect();
        await producer.send(message(value));
        const disconnected = producer.disconnect();
        await expect(producer.send(message('-'))).rejects.toThrow('The producer is disconnecting');
        await disconnected;
        remove();
      }
      expect(seen).toEqual(['producer.connect', 'producer.disconnect', 'producer.connect']);
      expect(values()).toEqual(['a', 'b']);
    });

    test('connects as a principal that may write to no topic, unless idempotent is set', async () => {
      const { connect, cluster, values } = await start();
      const denied = cluster.faults.injectError(protocolErrorCodes.CLUSTER_AUTHORIZATION_FAILED, {
        api: 'initProducerId',
        times: Number.POSITIVE_INFINITY,
      });
      const producer = await connect();
      await expect(connect({ idempotent: true })).rejects.toThrow();
      denied.cancel();
      await producer.send(message('a'));
      expect(values()).toEqual(['a']);
    });

    test('overlapping calls with acks 0 stay within the topic’s size limit, as each call does', async () => {
      const { connect, cluster, values } = await start({ topics: { one: { maxMessageBytes: 200 } } });
      const producer = await connect();
      const texts = Array.from({ length: 100 }, (_, index) => String(index).padEnd(40));
      const call = (value: string) => producer.send({ topic: 'one', acks: 0, messages: [{ value }, { value }] });
      // Once before the topic's metadata is known, and once after.
      for (let round = 0; round < 2; round++) await Promise.all(texts.map(call));
      await eventually(() => values().length).toBe(400);
      expect(cluster.dump('one', 0)).toHaveLength(200);
    });

    test('reports requests and their timeouts', async () => {
      const { connect, client, cluster, brokers } = await start();
      const producer = await connect({}, client({ clientId: 'shop', requestTimeout: 1_000 }));
      const [completed, timedOut] = [vi.fn(), vi.fn()];
      producer.on(producer.events.REQUEST, completed);
      producer.on(producer.events.REQUEST_TIMEOUT, timedOut);
      cluster.faults.loseReply();
      await producer.send(message('a'));
      const number = expect.any(Number);
      const payload = {
        ...{ broker: brokers[0], clientId: 'shop', apiKey: 0, apiName: 'Produce', apiVersion: number },
        ...{ correlationId: number, createdAt: number, sentAt: number, pendingDuration: number },
      };
      const event = { id: number, timestamp: number };
      expect(timedOut).toHaveBeenCalledWith({ ...event, type: 'producer.network.request_timeout', payload });
      expect(completed).toHaveBeenCalledWith({
        ...event,
        type: 'producer.network.request',
        payload: { ...payload, duration: number, size: number },
      });
    });

    test('logs through logCreator, for example a listener that rejects', async () => {
      const log = vi.fn();
      const kafka = (await start()).client({ logLevel: library.logLevel.ERROR, logCreator: () => log });
      const producer = kafka.producer();
      producer.on(producer.events.DISCONNECT, () => Promise.reject(new Error('broken')));
      await producer.disconnect();
      await eventually(() => log.mock.lastCall).toMatchObject([
        { namespace: 'Producer', log: { message: 'Failed to execute listener: broken' } },
      ]);
    });

    test('uses a brokers function and a socket factory', async () => {
      const { connect, client, brokers } = await start();
      const socketFactory = vi.fn(({ host, port, onConnect }) => connectTcp({ host, port }, onConnect));
      const producer = await connect({}, client({ brokers: async () => brokers, socketFactory }));
      expect(await producer.send(message('a'))).toHaveLength(1);
      expect(socketFactory).toHaveBeenCalled();
    });

    test('reads options from the getters of a configuration class', async () => {
      const { connect, brokers } = await start({}, { users: { alice: 'right' } });
      class Settings {
        readonly brokers = brokers;
        get sasl(): SASLOptions {
          return { mechanism: 'plain', username: 'alice', password: 'right' };
        }
      }
      const kafka = new library.Kafka(new Settings());
      expect(await (await connect({}, kafka)).send(message('a'))).toHaveLength(1);
      expect(inspect(kafka, { depth: null, showHidden: true })).not.toContain('right');
    });

    test('verifies the broker over TLS', async () => {
      const options =
        '-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=broker -addext subjectAltName=IP:127.0.0.1';
      const pem = execFileSync('openssl', `req -x509 ${options} -keyout -`.split(' '), { stdio: 'pipe' });
      const { connect, client } = await start({}, { tls: { key: pem, cert: pem } });
      expect(await (await connect({}, client({ ssl: { ca: [pem] } }))).send(message('a'))).toHaveLength(1);
      const attempt = (config: object) =>
        connect({}, client({ retry: { retries: 0 }, ...(config as Partial<KafkaConfig>) }));
      for (const ssl of [true, 'true', 'required', { rejectUnauthorized: 'true' }])
        await expect(attempt({ ssl })).rejects.toThrow('self-signed certificate');

      const given = new Set<unknown>();
      const factoryWith =
        (own: ConnectionOptions): ISocketFactory =>
        ({ host, port, ssl, onConnect }) => {
          given.add(ssl);
          return ssl ? connectTls({ host, port, ...ssl, ...own }, onConnect) : connectTcp({ host, port }, onConnect);
        };
      await (await attempt({ ssl: true, socketFactory: factoryWith({ ca: pem }) })).send(message('b'));
      const pinned = factoryWith({ checkServerIdentity: () => new Error('The pin does not match') });
      await expect(attempt({ ssl: { ca: pem }, socketFactory: pinned })).rejects.toThrow('The pin does not match');
      expect([...given]).toEqual([true, { ca: pem }]);
    });

    test.each([
      ['plain', 'SASL PLAIN authentication failed'],
      ['scram-sha-256', 'SASL SCRAM SHA256 authentication failed'],
    ])('authenticates with %s', async (mechanism, text) => {
      const { connect, client } = await start({}, { users: { alice: 'right' } });
      const as = (password: string) => client({ sasl: { mechanism, username: 'alice', password } as SASLOptions });
      expect(await (await connect({}, as('right'))).send(message('a'))).toHaveLength(1);
      await expect(connect({}, as('wrong'))).rejects.toMatchObject({
        name: 'KafkaJSSASLAuthenticationError',
        message: expect.stringContaining(text),
      });
    });
  });

  describe('transactions', () => {
    test('commit and abort, beside sends outside a transaction', async () => {
      const { connect, values } = await start();
      const producer = await connect({ transactionalId: 'shop' });
      const aborted = await producer.transaction();
      await expect(producer.transaction()).rejects.toThrow('There is already an ongoing transaction');
      await aborted.send(message('aborted'));
      await producer.send(message('outside'));
      await aborted.abort();
      await (await producer.transaction()).commit();

      const committed = await producer.transaction();
      await committed.sendBatch({ topicMessages: [message('committed')], compression: CompressionTypes.GZIP });
      expect(committed.isActive()).toBe(true);
      await committed.commit();
      expect(committed.isActive()).toBe(false);
      for (const late of [() => committed.send(message('-')), committed.commit, committed.abort]) {
        await expect(late()).rejects.toThrow('Cannot continue to use transaction once ended');
      }
      await eventually(() => values()).toEqual(['outside', 'committed']);
    });

    test('one can begin before connect()', async () => {
      const { client, values } = await start();
      const producer = client().producer({ transactionalId: 'shop' });
      onTestFinished(() => producer.disconnect());
      const tx = await producer.transaction();
      await expect(tx.send(message('-'))).rejects.toThrow('The producer is disconnected');
      await producer.connect();
      await tx.send(message('a'));
      await tx.commit();
      await eventually(() => values()).toEqual(['a']);
    });

    test('sendOffsets commits for a running consumer, which learns of it', async () => {
      const { connect, client, cluster } = await start();
      const kafka = client();
      const producer = await connect({ transactionalId: 'shop' }, kafka);
      await producer.send({ topic: 'one', messages: keyed(3) });
      const consumer = kafka.consumer({ groupId: 'group', maxWaitTimeInMs: 20 });
      onTestFinished(() => consumer.disconnect());
      await consumer.subscribe({ topic: 'one', fromBeginning: true });
      const uncommitted = Promise.withResolvers();
      await consumer.run({
        autoCommit: false,
        eachBatch: async ({ batch, resolveOffset, uncommittedOffsets }) => {
          resolveOffset(batch.lastOffset());
          const tx = await producer.transaction();
          await tx.sendOffsets({ consumerGroupId: 'group', ...uncommittedOffsets() });
          await tx.commit();
          uncommitted.resolve(uncommittedOffsets());
        },
      });
      expect(await uncommitted.promise).toEqual({ topics: [] });
      await eventually(() => cluster.committedOffset('group', 'one', 0)).toBe(3);
    });

    test('a newer producer with the same ID fences the older one', async () => {
      const { connect, values } = await start();
      const old = await (await connect({ transactionalId: 'shop' })).transaction();
      await old.send(message('old'));
      const next = await (await connect({ transactionalId: 'shop' })).transaction();
      await expect(old.commit()).rejects.toMatchObject({
        name: 'KafkaJSProtocolError',
        type: 'INVALID_PRODUCER_EPOCH',
      });
      await next.send(message('new'));
      await next.commit();
      await eventually(() => values()).toEqual(['new']);
    });
  });
});
