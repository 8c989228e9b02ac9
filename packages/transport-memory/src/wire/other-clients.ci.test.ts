import { Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka';
import { createKafkaClient, setLogger } from 'kafka-ts';
import { expect, it, vi } from 'vitest';
import { createMemoryCluster } from '../index.ts';

const start = async () => {
  const cluster = createMemoryCluster({ brokers: 3, topics: { payments: { partitions: 3 } } });
  return { cluster, address: await cluster.listen() };
};

const stored = (cluster: ReturnType<typeof createMemoryCluster>): number[] =>
  [0, 1, 2].map((partition) => cluster.dump('payments', partition).reduce((sum, { count }) => sum + count, 0));

it('@platformatic/kafka produces, stores twice when a reply is lost, and consumes in a group', async () => {
  const { cluster, address } = await start();
  await using _closed = address;
  const bootstrapBrokers = [...address.brokers];
  // Long enough for a busy machine: what times out by itself is stored once more.
  const producer = new Producer({
    clientId: 'test',
    bootstrapBrokers,
    requestTimeout: 2_000,
    serializers: stringSerializers,
  });
  cluster.faults.loseReply({ topic: 'payments' });
  await producer.send({ messages: [{ topic: 'payments', partition: 1, value: '12.50' }] });
  expect(stored(cluster)).toEqual([0, 2, 0]);
  await producer.close(true);
  const consumer = new Consumer({
    clientId: 'test',
    groupId: 'billing',
    bootstrapBrokers,
    deserializers: stringDeserializers,
  });
  const stream = await consumer.consume({ topics: ['payments'], mode: 'earliest', maxWaitTime: 50, autocommit: false });
  for await (const message of stream) {
    expect(message.value).toBe('12.50');
    await message.commit();
    break;
  }
  await consumer.close(true);
  expect(cluster.committedOffset('billing', 'payments', 1)).toBe(1);
});

it('@platformatic/kafka commits and aborts transactions', async () => {
  const { cluster, address } = await start();
  await using _closed = address;
  const producer = new Producer({
    clientId: 'test',
    bootstrapBrokers: [...address.brokers],
    serializers: stringSerializers,
    transactionalId: 'billing-1',
    idempotent: true,
  });
  for (const end of ['abort', 'commit'] as const) {
    const transaction = await producer.beginTransaction();
    await transaction.send({ messages: [{ topic: 'payments', partition: 1, value: end }] });
    await transaction[end]();
  }
  await producer.close(true);
  const markers = cluster.dump('payments', 1).flatMap(({ endTxnMarker }) => endTxnMarker ?? []);
  expect(markers).toEqual(['ABORT', 'COMMIT']);
});

it('kafka-ts produces, stores once though a reply is lost, and consumes in a group', async () => {
  const quiet = () => {};
  setLogger({ debug: quiet, info: quiet, warn: quiet, error: quiet });
  const { cluster, address } = await start();
  await using _closed = address;
  const bootstrapServers = address.brokers.map((broker) => {
    const [host = '', port] = broker.split(':');
    return { host, port: Number(port) };
  });
  const client = createKafkaClient({ clientId: 'test', bootstrapServers, requestTimeout: 2_000 });
  const producer = client.createProducer({});
  cluster.faults.loseReply({ topic: 'payments' });
  await producer.send([{ topic: 'payments', partition: 1, value: '12.50' }]);
  expect(stored(cluster)).toEqual([0, 1, 0]);
  await producer.close();
  const { promise: consumed, resolve } = Promise.withResolvers<number>();
  const consumer = await client.startConsumer({
    groupId: 'billing',
    topics: ['payments'],
    fromTimestamp: -2n,
    onBatch: (messages) => resolve(messages.length),
  });
  expect(await consumed).toBe(1);
  await consumer.close();
});

it('@platformatic/kafka joins a group by the new protocol (KIP-848), and shares it with a consumer in this process', async () => {
  const { cluster, address } = await start();
  await using _closed = address;
  await using ours = cluster.consumer({ groupId: 'billing', topics: ['payments'] });
  const consumer = new Consumer({
    clientId: 'test',
    groupId: 'billing',
    groupProtocol: 'consumer',
    bootstrapBrokers: [...address.brokers],
    deserializers: stringDeserializers,
  });
  const stream = await consumer.consume({ topics: ['payments'], mode: 'latest', maxWaitTime: 50, autocommit: false });
  await vi.waitFor(() => expect([1, 2]).toContain(ours.assignment.length), 10_000);
  await stream.close();
  await consumer.close(true);
  await vi.waitFor(() => expect(ours.assignment).toHaveLength(3), 10_000);
});
