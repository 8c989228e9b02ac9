import { createHook } from 'node:async_hooks';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { loadCodec } from '@sendonce/kafka-protocol/record-batch';
import { createProducer } from '@sendonce/producer-core';
import type { Consumer, ConsumerConfig, KafkaConfig, PartitionAssigner } from 'kafkajs-original';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { eventually } from './cluster.testkit.ts';
import { eventsOf, heartbeats, libraries, range, startGroup } from './consumers.testkit.ts';

// What the consumer does differently from kafkajs's. What they share is in consumer-compatibility.long.test.ts.

const { alias, kafkajs } = libraries;
const start = startGroup.bind(null, alias);
const sorted = (values: readonly number[]): number[] => values.toSorted((a, b) => a - b);

describe('faults of kafkajs that are gone', () => {
  test('a handler that outlasts the session keeps its partition, and HEARTBEAT pauses for liveness probes', async () => {
    const { member, collect, send, committed, logged } = await start();
    await send(range(0, 3));
    const consumer = await member({ sessionTimeout: 2_000, heartbeatInterval: 100 });
    const [joins, reported] = [eventsOf(consumer, 'GROUP_JOIN'), eventsOf(consumer, 'HEARTBEAT')];
    let reportedMeanwhile = -1;
    const handled = await collect(consumer, {
      eachMessage: async ({ message }) => {
        if (message.offset !== '0') return;
        const before = reported.length;
        await heartbeats(consumer, 22);
        reportedMeanwhile = reported.length - before;
      },
    });
    await eventually(() => committed()).toBe(3);
    expect([handled, joins.length, reportedMeanwhile]).toEqual([[0, 1, 2], 1, 0]);
    expect(logged).toEqual([]);
    await eventually(() => reported.length).toBeGreaterThan(0);
  });

  test('a topic that a deploy adds is read while an old member leads', async () => {
    const { member, collect, send } = await start();
    await collect(await member());
    const handled = await collect(await member({ topics: ['one', 'two'] }));
    await send(range(0, 4), 'two');
    await eventually(() => sorted(handled)).toEqual([0, 1, 2, 3]);
  });

  test('a missing topic is reported, and read from its beginning once it exists', async () => {
    const { member, collect, send, cluster, logged } = await start();
    const consumer = await member({ topics: ['later'], fromBeginning: false, allowAutoTopicCreation: false });
    const handled = await collect(consumer);
    await eventually(() => logged.join('')).toMatch(/^error .*does not exist/m);
    cluster.createTopic('later');
    await send([0, 1], 'later');
    await eventually(() => handled).toEqual([0, 1]);
  });

  test('subscribe() has a missing topic created, if that is allowed', async () => {
    const { member } = await start({ autoCreateTopics: true });
    const consumer = await member({ topics: ['created'] });
    const joins = eventsOf(consumer, 'GROUP_JOIN');
    await consumer.run({ eachMessage: async () => {} });
    expect(joins).toMatchObject([{ memberAssignment: { created: [0] } }]);
  });

  test('without fromBeginning, expired messages cost no others, and a partition that was added meanwhile is read whole', async () => {
    const { member, collect, cluster, connect, send } = await start();
    await send([0]);
    const first = await member({ fromBeginning: false });
    await collect(first);
    await first.disconnect();
    await send(range(1, 5));
    cluster.partition('one', 0).deleteRecordsBefore(3);
    cluster.addPartitions('one', 2);
    await (await connect()).send({ topic: 'one', messages: [{ value: '5', partition: 1 }] });
    const handled = await collect(await member({ fromBeginning: false }));
    await eventually(() => handled.toSorted()).toEqual([3, 4, 5]);
  });

  test('without fromBeginning, a group that commits only what it handles does not read the history of its quiet partitions', async () => {
    const { member, collect, producer } = await start({ topics: { wide: { partitions: 3 } } });
    const send = (value: string, partition: number) =>
      producer.send({ topic: 'wide', messages: [{ value, partition }] });
    await send('0', 2);
    const first = await member({ topics: ['wide'], fromBeginning: false });
    await collect(first, { autoCommit: false });
    await first.commitOffsets([{ topic: 'wide', partition: 1, offset: '0' }]);
    await first.disconnect();
    const handled = await collect(await member({ topics: ['wide'], fromBeginning: false }));
    await send('1', 2);
    await eventually(() => handled).toEqual([1]);
  });

  test('without fromBeginning, a quiet partition above the committed ones is not taken for an added one', async () => {
    const { member, collect, producer } = await start({ topics: { wide: { partitions: 2 } } });
    const send = (value: string, partition: number) =>
      producer.send({ topic: 'wide', messages: [{ value, partition }] });
    await send('0', 1);
    const first = await member({ topics: ['wide'], fromBeginning: false });
    await collect(first, { autoCommit: false });
    await send('1', 0);
    await first.commitOffsets([{ topic: 'wide', partition: 0, offset: '1' }]);
    await first.disconnect();
    const handled = await collect(await member({ topics: ['wide'], fromBeginning: false }));
    await send('2', 1);
    await eventually(() => handled).toEqual([2]);
  });

  test('an added partition is read from its beginning', async () => {
    const { member, collect, cluster, connect } = await start();
    const handled = await collect(await member({ fromBeginning: false, metadataMaxAge: 200 }));
    cluster.addPartitions('one', 2);
    await (await connect()).send({ topic: 'one', messages: [{ value: '5', partition: 1 }] });
    await eventually(() => handled).toEqual([5]);
  });

  test.each([
    ['fetch', protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED],
    ['offsetCommit', protocolErrorCodes.GROUP_AUTHORIZATION_FAILED],
    ['joinGroup', protocolErrorCodes.GROUP_AUTHORIZATION_FAILED],
  ] as const)('a passing error of %s does not stop it', async (api, errorCode) => {
    const { member, collect, send, cluster, committed } = await start();
    await send(range(0, 3));
    cluster.faults.injectError(errorCode, { api, times: 3 });
    const consumer = await member();
    const crashes = eventsOf(consumer, 'CRASH');
    const handled = await collect(consumer);
    await eventually(() => committed()).toBe(3);
    expect([handled, crashes]).toEqual([[0, 1, 2], []]);
  });

  test.each(['snappy', 'zstd'] as const)('%s needs no codec', async (compression) => {
    const { member, collect, cluster } = await start({ codecs: [await loadCodec(compression)] });
    await using producer = await createProducer({ transport: cluster.transport(), compression });
    await producer.sendBatch(range(0, 500).map((each) => ({ topic: 'one', value: String(each).padEnd(200) })));
    const handled = await collect(await member());
    await eventually(() => handled).toEqual(range(0, 500));
  });

  test('a batch without a codec blocks only its partition, and the log says what to register', async () => {
    const { member, collect, cluster, send, logged, committed } = await start({ codecs: [await loadCodec('lz4')] });
    await send([0]);
    await using producer = await createProducer({ transport: cluster.transport(), compression: 'lz4' });
    await producer.send({ topic: 'one', value: '1'.padEnd(1_000) });
    const handled = await collect(await member({ topics: ['one', 'two'] }));
    await eventually(() => logged.join()).toContain('CompressionCodecs[3], such as that of the package kafkajs-lz4');
    await send([2], 'two');
    await eventually(() => [handled, committed()]).toEqual([[0, 2], 1]);
  });

  test('idle connections start no timers: the consumer’s, and the admin client’s', async () => {
    const { member, collect, client } = await start();
    const admin = client().admin();
    onTestFinished(() => admin.disconnect());
    await admin.connect();
    await admin.listTopics();
    const consumer = await member({ heartbeatInterval: 500, maxWaitTimeInMs: 500 });
    await collect(consumer);
    const nextHeartbeat = () => new Promise((resolve) => consumer.on(consumer.events.HEARTBEAT, resolve));
    await nextHeartbeat();
    let timers = 0;
    const hook = createHook({ init: (_id, type) => void (type === 'Timeout' && timers++) }).enable();
    await nextHeartbeat();
    hook.disable();
    expect(timers).toBeLessThan(60);
  });

  test('nothing is missed that is sent after run(), or between two owners that handled no message', async () => {
    const { member, collect, send } = await start();
    await send([0]);
    const first = await member({ fromBeginning: false });
    await collect(first);
    await first.disconnect();
    await send([1]);
    const handled = await collect(await member({ topics: ['one', 'two'], fromBeginning: false }));
    await send([2], 'two');
    await eventually(() => sorted(handled)).toEqual([1, 2]);
  });

  test('failures of different messages do not add up to a crash', async () => {
    const { member, collect, send } = await start();
    await send(range(0, 6));
    const consumer = await member({ retry: { retries: 1 } });
    const [crashes, failed] = [eventsOf(consumer, 'CRASH'), new Set<string>()];
    const handled = await collect(consumer, {
      eachMessage: async ({ message }) => {
        if (failed.size < failed.add(message.offset).size) throw new Error('Once.');
      },
    });
    await eventually(() => handled).toEqual(range(0, 6));
    expect(crashes).toEqual([]);
  });

  test('a handler whose own commit meets a rebalance is retried', async () => {
    const { member, collect, send, cluster } = await start();
    await send([0]);
    cluster.faults.injectError(protocolErrorCodes.REBALANCE_IN_PROGRESS, { api: 'offsetCommit' });
    const consumer = await member({ retry: { retries: 0 } });
    const crashes = eventsOf(consumer, 'CRASH');
    const handled = await collect(consumer, {
      autoCommit: false,
      eachMessage: ({ topic, partition }) => consumer.commitOffsets([{ topic, partition, offset: '1' }]),
    });
    await eventually(() => handled).toEqual([0]);
    expect(crashes).toEqual([]);
  });

  test('a handler can await disconnect(), and its message is committed', async () => {
    const { member, collect, send, committed } = await start();
    await send(range(0, 3));
    const consumer = await member();
    const handled = await collect(consumer, {
      eachMessage: async ({ message }) => {
        if (message.offset === '1') await consumer.disconnect();
      },
    });
    await eventually(() => committed()).toBe(2);
    expect(handled).toEqual([0, 1]);
  });

  test('a seek and a commit by hand count although the consumer is stopping', async () => {
    const { member, collect, send, committed } = await start();
    await send(range(0, 3));
    const consumer = await member();
    const stopped = Promise.withResolvers<void>();
    await collect(consumer, {
      eachMessage: async ({ topic, partition, message }) => {
        if (message.offset !== '2') return;
        stopped.resolve(consumer.stop());
        await consumer.commitOffsets([{ topic: 'two', partition, offset: '7' }]);
        consumer.seek({ topic, partition, offset: '1' });
      },
    });
    await stopped.promise;
    expect([committed(), committed('two')]).toEqual([1, 7]);
  });

  test('a seek just before stop() is committed', async () => {
    const { member, collect, send, committed } = await start();
    await send(range(0, 3));
    const consumer = await member();
    await collect(consumer);
    await eventually(() => committed()).toBe(3);
    consumer.seek({ topic: 'one', partition: 0, offset: '1' });
    await consumer.stop();
    expect(committed()).toBe(1);
  });

  test('fast batches of a backlog stop soon while their commits fail', async () => {
    const { member, collect, send, cluster, committed } = await start();
    for (let first = 0; first < 2_000; first += 50) await send(range(first, first + 50));
    const times = Number.POSITIVE_INFINITY;
    const refusal = cluster.faults.injectError(protocolErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, {
      api: 'offsetCommit',
      times,
    });
    const consumer = await member({ maxBytesPerPartition: 1 });
    const handled = await collect(consumer, {
      eachMessage: async ({ message }) => {
        if (Number(message.offset) % 50 === 0) await new Promise((resolve) => setTimeout(resolve, 5));
      },
    });
    await eventually(() => handled.length).toBeGreaterThan(0);
    // Time for all 40 batches. No more than 100 ms of them may start.
    const fetches = eventsOf(consumer, 'FETCH');
    await eventually(() => fetches.length).toBeGreaterThan(20);
    expect(handled.length).toBeLessThan(30 * 50);
    refusal.cancel();
    await eventually(() => committed()).toBe(2_000);
    expect(handled).toEqual(range(0, 2_000));
  });

  test('a seek to -2 or -1 goes to an end of the log, whatever fromBeginning says', async () => {
    const { member, collect, send, committed } = await start();
    await send(range(0, 3));
    const consumer = await member({ fromBeginning: false });
    const handled = await collect(consumer, { eachMessage: async ({ pause }) => void pause() });
    consumer.seek({ topic: 'one', partition: 0, offset: '-2' });
    await eventually(() => committed()).toBe(1);
    consumer.seek({ topic: 'one', partition: 0, offset: '-1' });
    await eventually(() => committed()).toBe(3);
    expect(handled).toEqual([0]);
  });

  test('disconnect() during restartOnFailure prevents the restart', async () => {
    const { member, send } = await start();
    await send([0]);
    const restartOnFailure = (): Promise<boolean> => consumer.disconnect().then(() => true);
    const consumer = await member({ retry: { retries: 0, restartOnFailure } });
    const crashes = eventsOf(consumer, 'CRASH');
    await consumer.run({ eachMessage: () => Promise.reject(null) });
    await eventually(() => crashes).toMatchObject([{ restart: false }]);
  });
});

describe('a group with both consumers', () => {
  test('a rolling deploy and its rollback lose and repeat nothing', async () => {
    const { member, collect, send } = await start();
    const lists: number[][] = [];
    const count = (): number => lists.flat().length;
    let sent = 0;
    const join = async (library: typeof alias): Promise<Consumer> => {
      await send(range(sent, sent + 400), 'two');
      sent += 400;
      const consumer = await member({ library, topics: ['two'] });
      lists.push(await collect(consumer, { eachMessage: () => new Promise((resolve) => setTimeout(resolve, 1)) }));
      return consumer;
    };
    const members = [await join(kafkajs), await join(kafkajs)];
    for (const library of [alias, alias, kafkajs, kafkajs]) {
      await members.shift()!.disconnect();
      members.push(await join(library));
      await eventually(() => lists.at(-1)!.length).toBeGreaterThan(0);
    }
    await eventually(count).toBeGreaterThanOrEqual(sent);
    await Promise.all(members.map((each) => each.disconnect()));
    expect(sorted(lists.flat())).toEqual(range(0, sent));
  });

  test('RECEIVED_UNSUBSCRIBED_TOPICS is emitted where kafkajs leads and assigns such a topic', async () => {
    const { member, collect } = await start();
    await collect(await member({ library: kafkajs, topics: ['two'] }));
    const consumer = await member();
    const received = eventsOf(consumer, 'RECEIVED_UNSUBSCRIBED_TOPICS');
    await collect(consumer);
    expect(received).toMatchObject([
      { assignedTopics: ['two'], topicsSubscribed: ['one'], topicsNotSubscribed: ['two'] },
    ]);
  });
});

describe('kafkajs’s own consumer', () => {
  const custom: PartitionAssigner = (config) => alias.PartitionAssigners.roundRobin(config);
  const logOf = (client: Partial<KafkaConfig>, config: ConsumerConfig): string[] => {
    const lines: string[] = [];
    const logCreator: KafkaConfig['logCreator'] = () => (entry) => void lines.push(entry.log.message);
    const kafka = new alias.Kafka({ brokers: ['never-connected.invalid:1'], logCreator, ...client });
    for (const _ of range(0, 2)) kafka.consumer(config);
    return lines;
  };

  test.each<[string, Partial<KafkaConfig>, Partial<ConsumerConfig>]>([
    ['partitionAssigners', {}, { partitionAssigners: [custom] }],
    ['enforceRequestTimeout', { enforceRequestTimeout: false }, {}],
    ['maxBytes', {}, { maxBytes: Number.NaN }],
  ])('serves what is not supported, and logs that once: %s', (name, client, config) => {
    expect(logOf(client, { groupId: name, ...config })).toEqual([expect.stringMatching(`own consumer: .*${name}`)]);
  });

  test('is not needed for the default assigner', () => {
    expect(logOf({}, { groupId: 'default', partitionAssigners: [alias.PartitionAssigners.roundRobin] })).toEqual([]);
  });

  test('is chosen by SENDONCE_KAFKAJS_CONSUMER', async () => {
    vi.stubEnv('SENDONCE_KAFKAJS_CONSUMER', 'kafkajs');
    onTestFinished(() => void vi.unstubAllEnvs());
    const { member, logged } = await start();
    await expect(member({ topics: ['missing'] })).rejects.toMatchObject({ type: 'UNKNOWN_TOPIC_OR_PARTITION' });
    expect(logged[0]).toContain('SENDONCE_KAFKAJS_CONSUMER');
  });

  test('rejects what it always has', () => {
    expect(() => logOf({}, {} as never)).toThrow('Consumer groupId must be a non-empty string.');
    expect(() => logOf({}, { groupId: 'g', sessionTimeout: 1_000 })).toThrow('must be lower than sessionTimeout');
  });
});

test('an option that kafkajs does not have is named', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const consumer = await (await start()).member({ groupInstanceId: 'a', maxInFlightRequests: 1 } as object);
  await consumer.run({ concurrency: 2 } as object);
  expect(warn.mock.calls.map(([text]) => /"(\w+)"/.exec(String(text))?.[1])).toEqual([
    'groupInstanceId',
    'concurrency',
  ]);
});
