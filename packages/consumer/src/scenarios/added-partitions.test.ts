import { offsetCommit } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { describe, expect, test } from 'vitest';
import { Coordinator } from '../group/coordinator.ts';
import type { ConsumerMessage } from '../index.ts';
import { groupProtocols, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

/** Longer than `metadataMaxAgeMs` and a rebalance. */
const settleMs = 80_000;

class Scenario extends SimulatedGroup {
  readonly handled: string[] = [];
  readonly handle = ({ value }: ConsumerMessage): void => void this.handled.push(String(value));

  constructor() {
    super(2, { topics: { payments: { partitions: 2 }, refunds: { partitions: 2 } } });
  }

  /** One record in each partition, with a timestamp long before any `from` date. */
  async fill(value: string, partitions: readonly number[], topic = 'payments'): Promise<void> {
    await using producer = await createProducer({ transport: this.cluster.transport(), runtime: this.runtime });
    await producer.sendBatch(partitions.map((partition) => ({ topic, partition, value, timestamp: 1_000 })));
  }

  async grow(): Promise<void> {
    this.cluster.addPartitions('payments', 4);
    await this.fill('new', [0, 1, 2, 3]);
  }

  async expectNew(count: number): Promise<void> {
    await this.pause(settleMs);
    expect(this.handled).toEqual(Array(count).fill('new'));
  }
}

describe.each(
  groupProtocols.flatMap((groupProtocol) =>
    ['latest' as const, new Date(5_000)].map((from) => ({ groupProtocol, from })),
  ),
)('from $from in a $groupProtocol group', (options) => {
  test('reads all of a partition that is added while it runs', async () => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill('old', [0, 1]);
      await (await group.consume({ ...options, handle: group.handle })).ready();
      await group.grow();
      await group.expectNew(4);
    });
  });

  test('reads all of a partition that is assigned to a member that started after it was added', async () => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill('old', [0, 1]);
      await (await group.consume({ ...options, handle: group.handle })).ready();
      await group.grow();
      await group.consume({ ...options, handle: group.handle });
      await group.expectNew(4);
    });
  });

  test('reads all of a topic that is created after it started', async () => {
    const group = new Scenario();
    await group.play(async () => {
      await (await group.consume({ ...options, topics: ['later'], handle: group.handle })).ready();
      await group.pause(100);
      group.cluster.createTopic('later', { partitions: 2 });
      await group.fill('new', [0, 1], 'later');
      await group.expectNew(2);
    });
  });

  test('skips the backlog of a topic that is added to the subscription', async () => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill('old', [0, 1], 'refunds');
      const first = await group.consume({ ...options, handle: group.handle });
      await first.ready();
      await first.close();
      await (await group.consume({ ...options, topics: ['payments', 'refunds'], handle: group.handle })).ready();
      await group.fill('new', [0, 1], 'refunds');
      await group.expectNew(2);
    });
  });
});

describe.each(['plain commits', 'the transactions option', 'the handler’s own transactions'])('with %s', (how) => {
  async function start(group: Scenario) {
    const { cluster, runtime } = group;
    const producer = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'billing' });
    const consumer = await group.consume({
      from: 'latest',
      transactions: how === 'the transactions option' ? producer : undefined,
      handle: async (message, context) => {
        if (how.includes('own')) await producer.transaction((tx) => tx.consumed(context.group, [message]));
        group.handle(message);
      },
    });
    const stop = (): Promise<void> => consumer.close().then(() => producer.close());
    return { consumer, stop };
  }

  test('the start positions are committed when ready() resolves', async () => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill('old', [0, 1]);
      const { consumer, stop } = await start(group);
      await consumer.ready();
      expect([group.committed(0), group.committed(1)]).toEqual([1, 1]);
      await stop();
    });
  });

  test('partitions that are added while the group is down are read from their start', async () => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill('old', [0, 1]);
      const first = await start(group);
      await first.consumer.ready();
      await first.stop();
      await group.grow();
      const second = await start(group);
      await group.expectNew(4);
      await second.stop();
    });
  });

  test('a partition that a new group reaches late still starts at its end', async () => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill('old', [0, 1]);
      const match = { api: 'listOffsets', topic: 'payments', partition: 1, times: Number.POSITIVE_INFINITY } as const;
      const unavailable = group.cluster.faults.injectError(protocolErrorCodes.LEADER_NOT_AVAILABLE, match);
      const first = await start(group);
      await group.until(() => group.committed(0) === 1);
      await group.fill('new', [0]);
      await group.until(() => group.committed(0) === 2);
      group.cluster.faults.injectError(protocolErrorCodes.UNKNOWN_MEMBER_ID, { api: 'offsetCommit', times: 1 });
      await first.stop();
      expect(group.committed(1)).toBeNull();
      unavailable.cancel();
      const second = await start(group);
      await group.expectNew(1);
      await second.stop();
    });
  });
});

test('after commits of an earlier release or another client, partitions above the highest committed one count as added', async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.fill('old', [0, 1]);
    const transport = group.cluster.transport();
    await transport.connect();
    // kafkajs commits nothing for a partition that had no new record.
    const topics = [{ name: 'payments', partitions: [{ partitionIndex: 1, committedOffset: 1n }] }];
    await new Coordinator(transport, 'ledger', group.runtime).request(offsetCommit, { groupId: 'ledger', topics });
    await transport.close();
    await group.grow();
    await group.consume({ from: 'latest', handle: group.handle });
    await group.expectNew(3);
  });
});

test('a seek in one partition of a new group does not make the others count as added', async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.fill('old', [0, 1]);
    group.cluster.faults.injectError(protocolErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, { api: 'offsetFetch', times: 3 });
    const consumer = await group.consume({ from: 'latest', handle: group.handle });
    await group.until(() => consumer.assignment.length === 2);
    await consumer.seek({ topic: 'payments', partition: 0, to: 1n });
    await group.expectNew(0);
  });
});
