import { consumerSubscription } from '@sendonce/kafka-protocol';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { createMemoryCluster } from '@sendonce/transport-memory';
import kafkajs, { Kafka, logLevel } from 'kafkajs';
import { expect, test, vi } from 'vitest';
import { type Consumer, createConsumer } from '../index.ts';

const pollOptions = { timeout: 30_000, interval: 20 };

/** Over real sockets and on real time: everything else is tested faster. */
async function start() {
  const cluster = createMemoryCluster({ brokers: 2, topics: { payments: { partitions: 4 } } });
  const address = await cluster.listen();
  const kafka = new Kafka({
    brokers: [...address.brokers],
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 10 },
  });
  const producer = kafka.producer();
  await producer.connect();
  const handled: string[] = [];
  let wake = (): void => {};
  return {
    kafka,
    handled,
    note: (who: string, partition: number, value: Buffer | null) => {
      handled.push(`${who} ${partition} ${value}`);
      wake();
    },
    send: (name: string) =>
      producer.send({
        topic: 'payments',
        messages: [0, 1, 2, 3].map((partition) => ({ partition, value: name })),
      }),
    until: async (isSo: () => boolean) => {
      while (!isSo()) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
    },
    transport: (clientId?: string) => createKafkaTransport({ brokers: address.brokers, clientId }),
    committed: () => [0, 1, 2, 3].map((partition) => cluster.committedOffset('ledger', 'payments', partition)),
    [Symbol.asyncDispose]: async () => {
      await producer.disconnect();
      await address.close();
    },
  };
}

test('H5: a group of kafkajs is taken over with its offsets', async () => {
  await using running = await start();
  const { kafka, handled, note, send, until, transport, committed } = running;
  const theirs = kafka.consumer({ groupId: 'ledger', maxWaitTimeInMs: 20 });
  await theirs.connect();
  await theirs.subscribe({ topic: 'payments', fromBeginning: true });
  await theirs.run({ eachMessage: async ({ partition, message }) => note('theirs', partition, message.value) });
  await send('first');
  await until(() => handled.length === 4);
  await theirs.disconnect();
  await send('second');
  const ours = await createConsumer({
    transport: transport(),
    groupId: 'ledger',
    topics: ['payments'],
    handle: ({ partition, value }) => note('ours', partition, value),
  });
  await until(() => handled.length === 8);
  await ours.close();
  expect(handled.slice(4).toSorted()).toEqual([0, 1, 2, 3].map((partition) => `ours ${partition} second`));
  expect(committed()).toEqual([2, 2, 2, 2]);
}, 60_000);

test('H5: members of kafkajs and ours share a group while one replaces the other', async () => {
  await using running = await start();
  const { kafka, handled, note, send, until, transport, committed } = running;
  const theirs = kafka.consumer({ groupId: 'ledger', maxWaitTimeInMs: 20, heartbeatInterval: 50 });
  const share = Promise.withResolvers<void>();
  theirs.on(theirs.events.GROUP_JOIN, ({ payload }) => {
    if (payload.memberAssignment.payments?.length === 2) share.resolve();
  });
  await theirs.connect();
  await theirs.subscribe({ topic: 'payments', fromBeginning: true });
  await theirs.run({ eachMessage: async ({ partition, message }) => note('theirs', partition, message.value) });
  await send('first');
  await until(() => handled.length === 4);
  const ours: Consumer = await createConsumer({
    transport: transport(),
    groupId: 'ledger',
    topics: ['payments'],
    heartbeatIntervalMs: 50,
    handle: ({ partition, value }) => note('ours', partition, value),
  });
  await share.promise;
  await ours.ready();
  expect(ours.assignment).toHaveLength(2);
  await send('second');
  await until(() => handled.length >= 8);
  await theirs.disconnect();
  await send('third');
  await until(() => handled.filter((each) => each.endsWith('third')).length === 4);
  await ours.close();
  expect(handled.filter((each) => each.startsWith('ours') && each.endsWith('second'))).toHaveLength(2);
  expect(committed()).toEqual([3, 3, 3, 3]);
}, 60_000);

test.each(['RoundRobinAssigner', 'roundrobin'])(
  'H5: when a member that offers only %s joins a cooperative group, nothing is handled twice',
  async (name) => {
    await using running = await start();
    const { kafka, handled, note, send, until, transport } = running;
    const startOurs = (clientId: string) =>
      createConsumer({
        transport: transport(clientId),
        groupId: 'ledger',
        groupProtocol: 'classic',
        topics: ['payments'],
        heartbeatIntervalMs: 50,
        // Only a revocation commits.
        commitIntervalMs: 600_000,
        handle: ({ partition, value }) => note('ours', partition, value),
      });
    const ours = [await startOurs('first'), await startOurs('second')];
    await vi.waitFor(() => expect(ours.map(({ assignment }) => assignment.length)).toEqual([2, 2]), pollOptions);
    await send('first');
    await until(() => handled.length === 4);
    const theirs = kafka.consumer({
      groupId: 'ledger',
      maxWaitTimeInMs: 20,
      heartbeatInterval: 50,
      partitionAssigners: [
        (context) => {
          const assigner = kafkajs.PartitionAssigners.roundRobin(context);
          return { ...assigner, name, protocol: (given) => ({ ...assigner.protocol(given), name }) };
        },
      ],
    });
    const share = Promise.withResolvers<void>();
    theirs.on(theirs.events.GROUP_JOIN, ({ payload }) => {
      if (payload.memberAssignment.payments?.length) share.resolve();
    });
    await theirs.subscribe({ topic: 'payments', fromBeginning: true });
    await theirs.run({ eachMessage: async ({ partition, message }) => note('theirs', partition, message.value) });
    await share.promise;
    await Promise.all(ours.map((each) => each.close()));
    await send('second');
    await until(() => handled.filter((each) => each.endsWith('second')).length === 4);
    await theirs.disconnect();
    expect([handled.length, ours.flatMap((each) => each.health().incidents)]).toEqual([8, []]);
  },
  60_000,
);

test.each(['theirs', 'ours'])(
  'H5: a leave that makes the group select an eager protocol again loses no partition (leader: %s)',
  async (leader) => {
    await using running = await start();
    const { kafka, handled, note, send, until, transport } = running;
    const theirs = kafka.consumer({
      groupId: 'ledger',
      maxWaitTimeInMs: 20,
      heartbeatInterval: 50,
      // Java's defaults.
      partitionAssigners: ['range', 'cooperative-sticky'].map((name) => (context) => {
        const assigner = kafkajs.PartitionAssigners.roundRobin(context);
        return { ...assigner, name, protocol: (given) => ({ ...assigner.protocol(given), name }) };
      }),
    });
    const startTheirs = async (): Promise<void> => {
      await theirs.subscribe({ topic: 'payments', fromBeginning: true });
      await theirs.run({ eachMessage: async ({ partition, message }) => note('theirs', partition, message.value) });
    };
    const startOurs = async (clientId: string): Promise<Consumer> => {
      const consumer = await createConsumer({
        transport: transport(clientId),
        groupId: 'ledger',
        groupProtocol: 'classic',
        topics: ['payments'],
        heartbeatIntervalMs: 50,
        commitIntervalMs: 600_000,
        handle: ({ partition, value }) => note('ours', partition, value),
      });
      await vi.waitFor(() => expect(consumer.assignment).not.toEqual([]), pollOptions);
      return consumer;
    };
    if (leader === 'theirs') await startTheirs();
    const first = await startOurs('first');
    if (leader === 'ours') await startTheirs();
    const second = await startOurs('second');
    await send('first');
    await until(() => handled.length >= 4);
    await first.close();
    await vi.waitFor(() => expect(second.assignment).toHaveLength(2), pollOptions);
    await send('second');
    await until(() => handled.filter((each) => each.endsWith('second')).length >= 4);
    await Promise.all([second.close(), theirs.disconnect()]);
    expect([handled.length, second.health().incidents]).toEqual([8, []]);
  },
  60_000,
);

test('H5: members keep their partitions under another client that is cooperative', async () => {
  await using running = await start();
  const { kafka, transport } = running;
  const name = 'cooperative-sticky';
  const ownedPartitions = [{ topic: 'payments', partitions: [0] }];
  const metadata = consumerSubscription.encode(3, { topics: ['payments'], ownedPartitions });
  const theirs = kafka.consumer({
    groupId: 'ledger',
    maxWaitTimeInMs: 20,
    heartbeatInterval: 50,
    partitionAssigners: [
      () => ({
        name,
        version: 3,
        protocol: () => ({ name, metadata }),
        // Member IDs begin with the client ID. The last member gets nothing, so no partition moves.
        assign: async ({ members }) =>
          members.map(({ memberId }) => ({
            memberId,
            memberAssignment: kafkajs.AssignerProtocol.MemberAssignment.encode({
              version: 3,
              assignment: {
                payments: memberId.startsWith('kafkajs') ? [0] : memberId.startsWith('first') ? [1, 2, 3] : [],
              },
              userData: Buffer.alloc(0),
            }),
          })),
      }),
    ],
  });
  await theirs.subscribe({ topic: 'payments' });
  await theirs.run({ eachMessage: async () => {} });
  const events: string[] = [];
  const startOurs = async (clientId: string): Promise<Consumer> => {
    const consumer = await createConsumer({
      transport: transport(clientId),
      groupId: 'ledger',
      topics: ['payments'],
      heartbeatIntervalMs: 50,
      hooks: { onEvent: ({ type }) => void events.push(type) },
      handle() {},
    });
    await consumer.ready();
    return consumer;
  };
  const ours = [await startOurs('first'), await startOurs('second')];
  const changes = events.filter((type) => type.startsWith('partitions-'));
  await Promise.all([...ours.map((each) => each.close()), theirs.disconnect()]);
  expect(changes).toEqual(['partitions-assigned']);
}, 60_000);
