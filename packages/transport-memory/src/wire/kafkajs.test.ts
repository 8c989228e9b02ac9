import { CompressionTypes, ConfigResourceTypes, Kafka, logLevel } from 'kafkajs';
import { expect, it } from 'vitest';
import { createMemoryCluster } from '../index.ts';
import { produceOne } from '../testkit/batches.testkit.ts';
import { compactedRecords, writeCompactedLog } from '../testkit/compacted-log.testkit.ts';

async function start(requestTimeout = 20_000) {
  const cluster = createMemoryCluster({ brokers: 3, topics: { payments: { partitions: 3 } } });
  const address = await cluster.listen();
  const kafka = new Kafka({
    brokers: [...address.brokers],
    logLevel: logLevel.NOTHING,
    requestTimeout,
    retry: { initialRetryTime: 10 },
  });
  return { cluster, address, kafka, [Symbol.asyncDispose]: () => address.close() };
}

const stored = (cluster: ReturnType<typeof createMemoryCluster>, partition = 0) =>
  cluster.dump('payments', partition).reduce((sum, { count }) => sum + count, 0);

it('kafkajs produces to every partition, compressed too, and gets the offsets', async () => {
  await using running = await start();
  const { cluster, kafka } = running;
  const producer = kafka.producer();
  await producer.connect();
  const messages = [0, 1, 2].map((partition) => ({ partition, value: `payment ${partition}` }));
  const first = await producer.send({ topic: 'payments', messages });
  expect(first.map(({ partition, baseOffset }) => [partition, baseOffset]).sort()).toEqual([
    [0, '0'],
    [1, '0'],
    [2, '0'],
  ]);
  const [second] = await producer.send({
    topic: 'payments',
    compression: CompressionTypes.GZIP,
    messages: messages.slice(0, 1),
  });
  expect(second!.baseOffset).toBe('1');
  await producer.disconnect();
  expect([0, 1, 2].map((partition) => stored(cluster, partition))).toEqual([2, 1, 1]);
});

it('a lost reply makes kafkajs store twice; idempotent it is recognised', async () => {
  // Long enough for a busy machine: what times out by itself is stored once more.
  await using running = await start(2_000);
  const { cluster, kafka } = running;
  const sendOnce = async (partition: number, idempotent: boolean) => {
    const producer = kafka.producer({ idempotent });
    await producer.connect();
    const lost = cluster.faults.loseReply({ topic: 'payments', partition });
    await producer.send({ topic: 'payments', messages: [{ partition, value: '12.50' }] });
    expect(lost.timesTriggered).toBe(1);
    await producer.disconnect();
  };
  await Promise.all([sendOnce(0, false), sendOnce(1, true)]);
  expect(stored(cluster, 0)).toBe(2);
  expect(stored(cluster, 1)).toBe(1);
  expect(cluster.eventCounts['batch-recognised']).toBe(1);
});

it('kafkajs creates, lists and deletes topics, and gets the reason for each failure', async () => {
  await using running = await start();
  const { cluster, kafka } = running;
  const admin = kafka.admin();
  await admin.connect();
  await admin.createTopics({
    waitForLeaders: true,
    topics: [
      {
        topic: 'refunds',
        numPartitions: 2,
        replicationFactor: 3,
        configEntries: [{ name: 'min.insync.replicas', value: '2' }],
      },
    ],
  });
  expect((await admin.listTopics()).sort()).toEqual(['payments', 'refunds']);
  expect(cluster.partition('refunds', 1).isr).toHaveLength(3);
  expect(await admin.createTopics({ topics: [{ topic: 'refunds' }] })).toBe(false);
  const shredded = { topic: 'shredded', configEntries: [{ name: 'cleanup.policy', value: 'shred' }] };
  await expect(admin.createTopics({ topics: [shredded] })).rejects.toThrow();
  await expect(admin.createTopics({ topics: [{ topic: 'huge', numPartitions: 9_999 }] })).rejects.toThrow();
  await admin.deleteTopics({ topics: ['refunds'] });
  expect(await admin.listTopics()).toEqual(['payments']);
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: 'payments', messages: [{ partition: 1, value: 'x', timestamp: '1000' }] });
  const offsets = await admin.fetchTopicOffsets('payments');
  expect(offsets.find(({ partition }) => partition === 1)).toMatchObject({ low: '0', high: '1' });
  await producer.disconnect();
  await admin.disconnect();
});

it('kafkajs continues when the leader is killed', async () => {
  await using running = await start();
  const { cluster, kafka } = running;
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: 'payments', messages: [{ partition: 0, value: 'one' }] });
  cluster.broker(cluster.partition('payments', 0).leader).kill();
  await producer.send({ topic: 'payments', messages: [{ partition: 0, value: 'two' }] });
  expect(stored(cluster)).toBe(2);
  await producer.disconnect();
});

it('three kafkajs consumers share a group: each payment is processed once, and what a member leaves the others take', async () => {
  await using running = await start();
  const { cluster, kafka } = running;
  const processed: string[] = [];
  let processedSoFar = (): void => {};
  const until = async (count: number) => {
    while (processed.length < count) await new Promise<void>((resolve) => (processedSoFar = resolve));
  };
  const members = [0, 1, 2].map(() =>
    kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 50, heartbeatInterval: 50 }),
  );
  const owners = new Map<number, object>();
  const allHaveOne = Promise.all(
    members.map(async (consumer) => {
      const hasOne = new Promise<void>((resolve) =>
        consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
          if (payload.memberAssignment.payments?.length === 1) resolve();
        }),
      );
      await consumer.connect();
      await consumer.subscribe({ topic: 'payments', fromBeginning: true });
      await consumer.run({
        eachMessage: async ({ message, partition }) => {
          owners.set(partition, consumer);
          processed.push(message.value!.toString());
          processedSoFar();
        },
      });
      await hasOne;
    }),
  );
  await allHaveOne;
  const producer = kafka.producer();
  await producer.connect();
  const send = (name: string) =>
    producer.send({
      topic: 'payments',
      messages: [0, 1, 2].map((partition) => ({ partition, value: `${name} ${partition}` })),
    });
  await send('first');
  await until(3);
  expect(new Set(owners.values()).size).toBe(3);
  await members[0]!.disconnect();
  await send('second');
  await until(6);
  expect(processed.toSorted()).toEqual(['first 0', 'first 1', 'first 2', 'second 0', 'second 1', 'second 2']);
  await Promise.all([producer, members[1]!, members[2]!].map((client) => client.disconnect()));
  expect([0, 1, 2].map((partition) => cluster.committedOffset('billing', 'payments', partition))).toEqual([2, 2, 2]);
});

it('kafkajs describes and alters configs, adds partitions and deletes records', async () => {
  await using running = await start();
  const { cluster, kafka } = running;
  const admin = kafka.admin();
  const resource = { type: ConfigResourceTypes.TOPIC, name: 'payments' };
  const configEntries = [{ name: 'retention.ms', value: '60000' }];
  await admin.alterConfigs({ validateOnly: false, resources: [{ ...resource, configEntries }] });
  const { resources } = await admin.describeConfigs({ includeSynonyms: false, resources: [resource] });
  expect(resources[0]!.configEntries.filter(({ isDefault }) => !isDefault)).toMatchObject([
    { configName: 'retention.ms', configValue: '60000' },
  ]);
  await admin.createPartitions({ topicPartitions: [{ topic: 'payments', count: 4 }] });
  await produceOne(cluster.transport(), { count: 3 });
  await admin.deleteTopicRecords({ topic: 'payments', partitions: [{ partition: 0, offset: '2' }] });
  expect([0, 3].map((partition) => cluster.partition('payments', partition).logStartOffset)).toEqual([2, 0]);
  await admin.disconnect();
});

it('kafkajs reads a compacted log', async () => {
  await using running = await start();
  await writeCompactedLog(running.cluster);
  const consumer = running.kafka.consumer({ groupId: 'ledger', maxWaitTimeInMs: 10 });
  await consumer.subscribe({ topic: 'balances', fromBeginning: true });
  const read: string[] = [];
  await consumer.run({
    eachMessage: async ({ message }) => void read.push(`${message.offset} ${message.key} ${message.value}`),
  });
  await running.cluster.untilConsumed('ledger');
  await consumer.disconnect();
  expect(read).toEqual(compactedRecords);
});
