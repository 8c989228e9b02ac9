import { createDeduplicator, type GroupPosition, memoryStore, type PositionStore } from '@sendonce/consumer-dedup';
import { offsetCommit } from '@sendonce/kafka-protocol';
import { createProducer, type Producer } from '@sendonce/producer-core';
import type { MemoryClusterOptions } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { Coordinator } from '../group/coordinator.ts';
import type { ConsumerMessage, ConsumerOptions } from '../index.ts';
import { nameOf } from '../model/topic-partition.ts';
import { withTopicIds } from '../testkit/older-brokers.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const offsetsRetentionMs = 60_000;
const settleMs = 10_000;

/** Each consumer gets a store without idempotency keys, as if they had expired. Only the positions last. */
class Scenario extends SimulatedGroup {
  readonly handled: string[] = [];
  readonly stored = new Map<string, GroupPosition>();
  outage: 'failing' | 'silent' | null = null;
  failing: string | null = null;

  constructor(options: MemoryClusterOptions = {}) {
    super(1, { offsetsRetentionMs, ...options });
  }

  async start(
    options: Partial<Pick<ConsumerOptions, 'from' | 'holdKeys' | 'transport' | 'groupProtocol'>> = {},
    keepsPositions = true,
  ) {
    const respond = async (): Promise<void> => {
      if (this.outage === 'failing') throw new Error('connection refused');
      if (this.outage === 'silent') await new Promise(() => {});
    };
    const positions: PositionStore = {
      read: (_, partitions) => respond().then(() => partitions.flatMap((each) => this.stored.get(nameOf(each)) ?? [])),
      write: async (_, written) => {
        await respond();
        for (const each of written) this.stored.set(nameOf(each), each);
      },
    };
    const store = Object.assign(memoryStore(), keepsPositions ? { positions } : {});
    const handle = ({ value }: ConsumerMessage): void => {
      if (String(value) === this.failing) throw new Error('not yet');
      this.handled.push(String(value));
    };
    const dedup = createDeduplicator({ store, namespace: 'ledger', onMissingKey: 'use-position' });
    const consumer = await this.consume({ ...options, dedup, handle });
    await this.pause(settleMs);
    return consumer;
  }

  async run(...options: Parameters<Scenario['start']>): Promise<void> {
    await (await this.start(...options)).close();
  }

  /** Commits an offset as a reset tool does. */
  async reset(committedOffset: bigint): Promise<void> {
    const transport = this.cluster.transport();
    await transport.connect();
    const topics = [{ name: 'payments', partitions: [{ partitionIndex: 0, committedOffset }] }];
    await new Coordinator(transport, 'ledger', this.runtime).request(offsetCommit, { groupId: 'ledger', topics });
    await transport.close();
  }

  /** Unlike the group's own producer, a new one knows the topic as it is now. */
  newProducer(): Promise<Producer> {
    return createProducer({ transport: this.cluster.transport(), runtime: this.runtime });
  }

  expire(): Promise<void> {
    return this.pause(20 * offsetsRetentionMs);
  }
}

test.each(['earliest', 'latest'] as const)(
  'a group whose offsets have expired resumes at its position, also in an added partition (from: %s)',
  async (from) => {
    const group = new Scenario();
    await group.play(async () => {
      await group.run({ from });
      await group.send(numbers(3));
      await group.run({ from });
      group.cluster.addPartitions('payments', 2);
      await group.send(['3']);
      await using producer = await group.newProducer();
      await producer.send({ topic: 'payments', partition: 1, value: '4' });
      await group.expire();
      await group.run({ from });
    });
    expect(group.handled.toSorted()).toEqual(numbers(5));
  },
);

test('a reset of a group without offsets wins over the position, and replaces it', async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.send(numbers(3));
    await group.run();
    await group.expire();
    await group.reset(0n);
    group.failing = '1';
    await group.run();
    group.failing = null;
    await group.expire();
    await group.run();
  });
  expect(group.handled).toEqual([...numbers(3), ...numbers(3)]);
});

test('the commits of a release that writes no positions win, and are copied at the next start', async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.run();
    await group.send(numbers(3));
    await group.run({}, false);
    await group.run();
    await group.expire();
    await group.run();
  });
  expect(group.handled).toEqual(numbers(3));
});

test.each([
  { topicIds: 'in Fetch', from: 'latest' },
  { topicIds: 'nowhere', from: 'earliest' },
] as const)('a recreated topic is read from its beginning (topic IDs: $topicIds)', async ({ topicIds, from }) => {
  const group = new Scenario();
  const transport = () => withTopicIds(topicIds, group.cluster.transport());
  await group.play(async () => {
    await group.send(numbers(2));
    await group.run({ transport: transport(), groupProtocol: 'classic' });
    group.cluster.deleteTopic('payments');
    group.cluster.createTopic('payments');
    await using producer = await group.newProducer();
    await producer.sendBatch(numbers(3, 2).map((value) => ({ topic: 'payments', value })));
    await group.expire();
    await group.run({ from, transport: transport(), groupProtocol: 'classic' });
  });
  expect(group.handled).toEqual(numbers(5));
});

test('a log that was truncated below the position is read from where it diverges', async () => {
  const group = new Scenario({ topics: { payments: { replicationFactor: 2 } } });
  await group.play(async () => {
    const partition = () => group.cluster.partition('payments', 0);
    const leader = group.cluster.broker(partition().leader);
    const follower = group.cluster.broker(partition().replicas.find((id) => id !== partition().leader)!);
    await group.send(['0']);
    follower.kill();
    await group.send(['1', '2']);
    await group.run();
    leader.kill();
    follower.restart();
    partition().uncleanElection();
    leader.restart();
    await using producer = await group.newProducer();
    await producer.sendBatch(numbers(3, 3).map((value) => ({ topic: 'payments', value })));
    await group.expire();
    await group.run();
  });
  expect(group.handled).toEqual(numbers(6));
});

test('a held key resumes, and the events that had passed it do not run again', async () => {
  const group = new Scenario();
  await group.play(async () => {
    for (const key of numbers(3)) await group.send([key], 0, { key });
    group.failing = '0';
    await group.run({ holdKeys: true });
    group.failing = null;
    await group.expire();
    await group.run({ holdKeys: true });
  });
  expect(group.handled).toEqual(['1', '2', '0']);
});

test.each(['failing', 'silent'] as const)(
  'a %s store delays a partition without an offset, but no commit',
  async (outage) => {
    const group = new Scenario();
    await group.play(async () => {
      await group.send(numbers(2));
      await group.run();
      await group.expire();
      group.outage = outage;
      const consumer = await group.start();
      await group.pause(60_000);
      expect(consumer.health().reason).toContain('Cannot read the offsets stored in the dedup database');
      group.outage = null;
      await consumer.ready();
      group.outage = outage;
      await group.send(['2']);
      await group.until(() => group.committed() === 3);
    });
    expect(group.handled).toEqual(numbers(3));
  },
);

test('an idle consumer writes its positions again after a flush', async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.send(numbers(2));
    await group.start();
    group.stored.clear();
    await group.pause(45_000);
    expect([...group.stored.values()]).toMatchObject([{ offset: 2 }]);
  });
});
