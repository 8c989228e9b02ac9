import { createProducer, type Producer } from '@sendonce/producer-core';
import { type KafkaCluster, startKafka } from '@sendonce/test-services';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { type ConsumerOptions, createConsumer } from '../src/index.ts';
import { changedTransport, HeldRequests } from '../src/testkit/changed-transport.testkit.ts';

let kafka: KafkaCluster;
let producer: Producer;
/** Each transport stands for an instance of its own. */
const transport = () => createKafkaTransport({ brokers: kafka.bootstrap, clientId: crypto.randomUUID() });
const polling = { timeout: 40_000, interval: 10 };

beforeAll(async () => {
  kafka = await startKafka({ brokers: 1 });
  for (const [topic, partitions] of Object.entries({ orders: 1, refunds: 1, backlog: 6, prices: 6 }))
    await kafka.createTopic({ topic, partitions, replicationFactor: 1 });
  producer = await createProducer({ transport: transport() });
});
afterAll(async () => {
  await producer?.close();
  await kafka?.stop();
});

async function join(groupId: string, topic: string, options: Partial<ConsumerOptions> = {}) {
  const logger = { info() {}, warn() {} };
  const consumer = await createConsumer({
    transport: transport(),
    groupId,
    topics: [topic],
    logger,
    handle() {},
    ...options,
  });
  onTestFinished(() => consumer.close({ timeoutMs: 0 }));
  await consumer.ready();
  return consumer;
}

test.each(['first', 'second'])(
  'ready() waits for an assignment that the coordinator puts off, in the %s group',
  async (groupId) => {
    await join(groupId, 'orders');
    const handled: string[] = [];
    const later = await join(groupId, 'refunds', {
      from: 'latest',
      handle: ({ value }) => void handled.push(`${value}`),
    });
    expect(later.assignment).toEqual([{ topic: 'refunds', partition: 0 }]);
    await producer.send({ topic: 'refunds', value: groupId });
    await vi.waitFor(() => expect(handled).toEqual([groupId]), polling);
  },
);

test.each<[string, string, (() => Promise<never>)?]>([
  ['a standby', 'orders'],
  ['a member whose topic is missing', 'missing'],
  ['a standby that may not describe its group', 'orders', () => Promise.reject(new Error('refused'))],
  ['a standby whose description never comes', 'orders', () => new Promise(() => {})],
])('%s becomes ready without asking again and again', async (groupId, topic, describeGroup) => {
  await join(groupId, 'orders');
  const plain = transport();
  let descriptions = 0;
  const watched = changedTransport(plain, {
    request(id, api, body, options) {
      if (api.name !== 'ConsumerGroupDescribe') return plain.request(id, api, body, options);
      descriptions++;
      return describeGroup?.() ?? plain.request(id, api, body, options);
    },
  });
  const later = await join(groupId, topic, { transport: watched });
  expect(later.assignment).toEqual([]);
  expect(descriptions).toBeLessThan(5);
});

test('members that start together at the log end miss nothing that is sent after both are ready', async () => {
  const send = (value: string) =>
    producer.sendBatch(Array.from({ length: 6 }, (_, partition) => ({ topic: 'prices', partition, value })));
  await send('old');
  const handled: string[] = [];
  const start = (held: HeldRequests) =>
    createConsumer({
      transport: held.transport,
      groupId: 'together',
      topics: ['prices'],
      from: 'latest',
      groupProtocol: 'consumer',
      logger: { info() {}, warn() {} },
      handle: ({ value, partition }) => void handled.push(`${value} ${partition}`),
    });
  const [ofFirst, ofSecond] = [new HeldRequests(transport()), new HeldRequests(transport())];
  // The first member gives up half of its partitions before it has started them, and the second gets them only after the send.
  ofFirst.hold('ListOffsets');
  const first = await start(ofFirst);
  onTestFinished(() => first.close({ timeoutMs: 0 }));
  await vi.waitUntil(() => first.assignment.length === 6, polling);
  const second = await start(ofSecond);
  onTestFinished(() => second.close({ timeoutMs: 0 }));
  await second.ready();
  ofSecond.hold('ConsumerGroupHeartbeat');
  await vi.waitUntil(() => first.assignment.length === 3, polling);
  ofFirst.release();
  await first.ready();
  expect(second.assignment).toEqual([]);
  await send('new');
  ofSecond.release();
  await vi.waitUntil(() => second.assignment.length === 3, polling);
  await second.ready();
  await send('last');
  await vi.waitUntil(() => handled.filter((each) => each.startsWith('last')).length === 6, polling);
  expect(handled.filter((each) => !each.startsWith('last')).sort()).toEqual([...'012345'].map((n) => `new ${n}`));
});

test('H5: a group of KafkaJS and two slow members settles', async () => {
  await Promise.all(
    Array.from({ length: 3_000 }, (_, n) => producer.send({ topic: 'backlog', partition: n % 6, value: 'x' })),
  );
  const client = new Kafka({ brokers: [...kafka.bootstrap], logLevel: logLevel.NOTHING });
  const theirs = client.consumer({ groupId: 'mixed', maxWaitTimeInMs: 20, heartbeatInterval: 100 });
  onTestFinished(() => theirs.disconnect());
  await theirs.subscribe({ topic: 'backlog', fromBeginning: true });
  await theirs.run({ autoCommit: false, eachMessage: async () => {} });

  const joinSlowly = async () => {
    const plain = transport();
    let heartbeats = 0;
    let handledInGeneration = 0;
    const consumer = await join('mixed', 'backlog', {
      groupProtocol: 'classic',
      heartbeatIntervalMs: 100,
      transport: changedTransport(plain, {
        request(id, api, body, options) {
          if (api.name === 'Heartbeat') heartbeats++;
          if (api.name === 'JoinGroup') handledInGeneration = 0;
          return plain.request(id, api, body, options);
        },
      }),
      // Each handler lasts for eight heartbeats, so that several of them report a rebalance during one drain.
      async handle() {
        const last = heartbeats + 8;
        await vi.waitUntil(() => heartbeats >= last || consumer.health().state === 'closed', polling);
        handledInGeneration++;
      },
    });
    return { consumer, hasHandled: (count: number) => handledInGeneration >= count };
  };
  const first = await joinSlowly();
  await vi.waitUntil(() => first.hasHandled(1), polling);
  const members = [first, await joinSlowly()];
  await vi.waitUntil(() => members.every(({ hasHandled }) => hasHandled(10)), polling);
  expect(members.map(({ consumer }) => consumer.assignment.length)).toEqual([2, 2]);
});
