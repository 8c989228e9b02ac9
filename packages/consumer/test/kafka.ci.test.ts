import { createProducer, type Producer } from '@sendonce/producer-core';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { type KafkaCluster, startKafka } from '@sendonce/test-services';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createConsumer, type MessageHandler } from '../src/index.ts';
import { KillableProcess } from '../src/testkit/killable-process.testkit.ts';

const partitions = [0, 1, 2, 3];
const quiet = { info: () => {}, warn: () => {} };
let kafka: KafkaCluster;
let producer: Producer;

beforeAll(async () => {
  kafka = await startKafka({ brokers: 1 });
  producer = await createProducer({ transport: transport() });
});
afterAll(async () => {
  await producer?.close();
  await kafka?.stop();
});

const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));
const transport = () => createKafkaTransport({ brokers: kafka.bootstrap });

test.each(['classic', 'consumer'] as const)(
  'H5: on a real Kafka members share partitions by the %s protocol, and each message is handled once',
  async (groupProtocol) => {
    const topic = `payments-${groupProtocol}`;
    await kafka.createTopic({ topic, partitions: partitions.length, replicationFactor: 1 });
    const handled: string[] = [];
    let changed = (): void => {};
    const until = async (isSo: () => boolean): Promise<void> => {
      while (!isSo()) {
        await new Promise<void>((resolve) => {
          changed = resolve;
        });
      }
    };
    const start = (handle: MessageHandler) =>
      createConsumer({
        transport: transport(),
        groupId: groupProtocol,
        groupProtocol,
        topics: [topic],
        heartbeatIntervalMs: 200,
        handle,
        hooks: { onEvent: () => changed() },
      });
    const note: MessageHandler = ({ partition, value }) => {
      handled.push(`${partition} ${value}`);
      changed();
    };
    const send = (value: string) =>
      Promise.all(partitions.map((partition) => producer.send({ topic, partition, value })));
    await send('first');
    const first = await start(note);
    await until(() => handled.length === 4);
    const second = await start(note);
    await until(() => first.assignment.length === 2 && second.assignment.length === 2);
    await send('second');
    await until(() => handled.length === 8);
    await first.close();
    await send('third');
    await until(() => handled.length === 12);
    await second.close();
    const expected = ['first', 'second', 'third'].flatMap((value) => partitions.map((each) => `${each} ${value}`));
    expect(handled.toSorted()).toEqual(expected.toSorted());
  },
);

test.each(['classic', 'consumer'] as const)(
  'H5: by the %s protocol a static member keeps its partitions through a restart, without a rebalance',
  async (groupProtocol) => {
    const topic = `named-${groupProtocol}`;
    await kafka.createTopic({ topic, partitions: partitions.length, replicationFactor: 1 });
    const events: string[] = [];
    const handle = (): void => {};
    const start = (groupInstanceId: string) =>
      createConsumer({
        transport: transport(),
        groupId: topic,
        groupProtocol,
        groupInstanceId,
        topics: [topic],
        heartbeatIntervalMs: 200,
        handle,
        hooks: { onEvent: ({ type }) => events.push(`${groupInstanceId} ${type}`) },
        logger: quiet,
      });
    const [one, two] = [await start('one'), await start('two')];
    const isShared = () => one.assignment.length === 2 && two.assignment.length === 2;
    while (!isShared()) await pause(50);
    const before = two.assignment;
    events.length = 0;
    await two.close();
    const again = await start('two');
    while (again.assignment.length === 0) await pause(50);
    expect(again.assignment).toEqual(before);
    // A member with the same instance ID takes over, and the fenced one reports why.
    const successor = groupProtocol === 'classic' ? await start('two') : null;
    if (successor !== null) {
      while (again.health().state === 'ready') await pause(50);
      while (!again.health().reason?.includes('groupInstanceId')) await pause(50);
      expect(again.assignment).toEqual([]);
    }
    expect(events.filter((event) => event.startsWith('one'))).toEqual([]);
    await Promise.all([one, again, successor].map((consumer) => consumer?.close()));
  },
);

test('X7: on a real Kafka each order has one invoice, although its consumer is killed at every kind of request', async () => {
  for (const topic of ['orders', 'invoices']) await kafka.createTopic({ topic, partitions: 1, replicationFactor: 1 });
  const orders = Array.from({ length: 20 }, (_, index) => `${index}`);
  for (const value of orders) await producer.send({ topic: 'orders', value });

  const live = async (own: () => ProtocolTransport): Promise<AsyncDisposable> => {
    const transactions = await createProducer({ transport: own(), transactionalId: 'billing', logger: quiet });
    const consumer = await createConsumer({
      // The killed consumers stay open, so each needs the name of an instance of its own.
      transport: Object.assign(own(), { clientId: crypto.randomUUID() }),
      groupId: 'billing',
      // So that the next one need not wait for the end of this one's session.
      groupInstanceId: 'billing',
      topics: ['orders'],
      transactions,
      maxBatchMessages: 2,
      handleBatch: async (messages, { tx }) => {
        for (const { value } of messages) await tx.send({ topic: 'invoices', value });
      },
      logger: quiet,
    });
    return {
      [Symbol.asyncDispose]: async () => {
        await consumer.close();
        await transactions.close();
      },
    };
  };
  for (const api of ['InitProducerId', 'JoinGroup', 'OffsetFetch', 'Produce', 'TxnOffsetCommit', 'EndTxn']) {
    for (const when of ['before', 'after'] as const) {
      const killable = new KillableProcess({ api, when });
      void live(() => killable.transport(transport()));
      await killable.death;
    }
  }
  await using _last = await live(transport);
  const invoices: string[] = [];
  const allRead = Promise.withResolvers<void>();
  await using _reader = await createConsumer({
    transport: transport(),
    groupId: 'reader',
    topics: ['invoices'],
    handle: ({ value }) => {
      invoices.push(String(value));
      if (String(value) === orders.at(-1)) allRead.resolve();
    },
  });
  await allRead.promise;
  expect(invoices).toEqual(orders);
});
