import type { StoredOffset } from '@sendonce/foundation';
import { fetch, offsetCommit, offsetForLeaderEpoch } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { ProtocolError, type ProtocolTransport, protocolErrorCodes } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import { Coordinator } from '../group/coordinator.ts';
import type { ConsumerMessage } from '../index.ts';
import type { MessageDeduplicator } from '../model/deduplicator.ts';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

/** One partition with two replicas, whose follower can fall behind and then be elected. */
class Scenario extends SimulatedGroup {
  readonly handled: string[] = [];
  readonly handle = ({ value }: ConsumerMessage): void => void this.handled.push(String(value));
  #follower = -1;

  constructor() {
    super(1, { topics: { payments: { replicationFactor: 2 } } });
  }

  get partition() {
    return this.cluster.partition('payments', 0);
  }

  get follower() {
    return this.cluster.broker(this.#follower);
  }

  count(value: string): number {
    return this.handled.filter((each) => each === value).length;
  }

  async write(value: string, length: number): Promise<void> {
    const logger = { info: () => {}, warn: () => {} };
    await using producer = await createProducer({ transport: this.cluster.transport(), runtime: this.runtime, logger });
    await producer.sendBatch(Array.from({ length }, () => ({ topic: 'payments', value })));
  }

  /** Offsets 0 to 4 are on both replicas, 5 to 9 on the leader alone. */
  async writeUnreplicated(): Promise<void> {
    await this.write('kept', 5);
    this.#follower = this.partition.replicas.find((id) => id !== this.partition.leader)!;
    this.follower.kill();
    await this.write('lost', 5);
  }

  async truncate(newRecords = 8): Promise<void> {
    const leader = this.cluster.broker(this.partition.leader);
    leader.kill();
    this.follower.restart();
    this.partition.uncleanElection();
    leader.restart();
    await this.write('new', newRecords);
  }

  /** Commits as a tool or another client would. */
  async commit(committedOffset: bigint, committedLeaderEpoch: number): Promise<void> {
    const transport = this.cluster.transport();
    await transport.connect();
    const topics = [{ name: 'payments', partitions: [{ partitionIndex: 0, committedOffset, committedLeaderEpoch }] }];
    const coordinator = new Coordinator(transport, 'ledger', this.runtime);
    await coordinator.request(offsetCommit, { groupId: 'ledger', topics });
    await transport.close();
  }
}

const settleMs = 30_000;
const truncation = { topic: 'payments', partition: 0, from: 10n, to: 5n };

test.each([
  ['beyond', 8],
  ['exactly to', 5],
  ['short of', 2],
])('a running consumer rewinds when the truncated log has grown %s its position', async (_, newRecords) => {
  const group = new Scenario();
  await group.play(async () => {
    const consumer = await group.consume({ handle: group.handle });
    await group.writeUnreplicated();
    await group.until(() => group.committed() === 10);
    consumer.pause();
    await group.truncate(newRecords);
    consumer.resume();
    await group.pause(settleMs);
    expect([group.count('kept'), group.count('new'), group.committed()]).toEqual([5, newRecords, 5 + newRecords]);
    expect(group.eventsOf('log-truncated')).toMatchObject([truncation]);
    expect(consumer.health()).toMatchObject({ blocked: [], missed: [], incidents: [{ name: 'partition payments-0' }] });
    expect(group.warnings.filter((line) => line.includes('truncated'))).toHaveLength(1);
  });
});

test.each(['plain', 'the transactions option', 'the handler’s own transaction'])(
  'a consumer rewinds when it starts from an offset that was truncated, committed by %s',
  async (how) => {
    const group = new Scenario();
    await group.play(async () => {
      const { cluster, runtime, handle } = group;
      await using producer = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'a' });
      const first = await group.consume({
        // No later commit adds the epoch to that of a transaction.
        commitIntervalMs: how === 'plain' ? 1_000 : 600_000,
        transactions: how === 'the transactions option' ? producer : undefined,
        handle: async (message, context) => {
          if (how.includes('own')) await producer.transaction((tx) => tx.consumed(context.group, [message]));
        },
      });
      await group.writeUnreplicated();
      await group.until(() => group.committed() === 10);
      cluster.faults.injectError(protocolErrorCodes.UNKNOWN_MEMBER_ID, { api: 'offsetCommit' });
      await first.close();
      await group.truncate();
      await group.consume({ handle });
      await group.pause(settleMs);
      expect(group.handled).toEqual(Array(8).fill('new'));
      expect(group.eventsOf('log-truncated')).toMatchObject([truncation]);
    });
  },
);

test.each(['running', 'restarted'])(
  'a %s consumer that started at the end rewinds before its first record',
  async (how) => {
    const group = new Scenario();
    await group.play(async () => {
      await group.writeUnreplicated();
      const consumer = await group.consume({ from: 'latest', handle: group.handle });
      await consumer.ready();
      if (how === 'restarted') await consumer.close();
      else consumer.pause();
      await group.truncate();
      if (how === 'restarted') await group.consume({ from: 'latest', handle: group.handle });
      else consumer.resume();
      await group.pause(settleMs);
      expect(group.handled).toEqual(Array(8).fill('new'));
    });
  },
);

test('records that were fetched before the truncation are handled, and none is handled twice', async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.writeUnreplicated();
    const gate = Promise.withResolvers<void>();
    await group.consume({ handle: (message) => gate.promise.then(() => group.handle(message)) });
    await group.pause(settleMs);
    await group.truncate();
    await group.pause(settleMs);
    gate.resolve();
    await group.pause(settleMs);
    expect(['kept', 'lost', 'new'].map((value) => group.count(value))).toEqual([5, 5, 8]);
  });
});

test('after two unclean elections it rewinds to where the logs diverge, not to where the older epoch ends', async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.writeUnreplicated();
    const first = group.cluster.broker(group.partition.leader);
    first.kill();
    group.follower.restart();
    group.partition.uncleanElection();
    await group.write('new', 3);
    await group.consume({ handle: group.handle });
    await group.until(() => group.committed() === 8);
    group.follower.kill();
    first.restart();
    group.partition.uncleanElection();
    await group.pause(settleMs);
    expect(['kept', 'new', 'lost'].map((value) => group.count(value))).toEqual([5, 3, 5]);
    expect(group.eventsOf('log-truncated')).toMatchObject([{ from: 8n, to: 5n }]);
  });
});

test("with onRemovedMessages: 'block' a truncated partition waits for seek()", async () => {
  const group = new Scenario();
  await group.play(async () => {
    const consumer = await group.consume({ onRemovedMessages: 'block', handle: group.handle });
    await group.writeUnreplicated();
    await group.until(() => group.committed() === 10);
    await group.truncate();
    await group.pause(settleMs);
    expect(consumer.health().blocked).toMatchObject([{ reason: expect.stringContaining('truncated') }]);
    expect([group.count('new'), group.committed()]).toEqual([0, 10]);
    await consumer.seek({ topic: 'payments', partition: 0, to: 5n });
    await group.until(() => group.count('new') === 8);
  });
});

test('clean leader changes and retention are no truncation', async () => {
  const group = new Scenario();
  await group.play(async () => {
    for (let round = 1; round <= 4; round++) {
      const consumer = await group.consume({ handle: group.handle });
      await group.write('kept', 5);
      group.partition.moveLeader();
      await group.write('kept', 5);
      await group.until(() => group.committed() === 10 * round);
      await consumer.close();
      group.partition.moveLeader();
      if (round % 2 === 0) group.partition.deleteRecordsBefore(10 * round);
    }
    expect([group.count('kept'), group.warnings]).toEqual([40, []]);
  });
});

test.each(['FENCED_LEADER_EPOCH', 'UNKNOWN_LEADER_EPOCH'] as const)('validation is retried after %s', async (name) => {
  const group = new Scenario();
  await group.play(async () => {
    await group.consume({ handle: group.handle });
    await group.writeUnreplicated();
    await group.until(() => group.committed() === 10);
    const fault = group.cluster.faults.injectError(protocolErrorCodes[name], { api: 'offsetForLeaderEpoch', times: 3 });
    await group.truncate();
    await group.pause(settleMs);
    expect([fault.timesTriggered, group.count('new')]).toEqual([3, 8]);
  });
});

test.each([
  ['without an epoch', -1],
  ['with an epoch that this log never had', 99],
])('an offset committed %s is used, and later truncation is detected', async (_, leaderEpoch) => {
  const group = new Scenario();
  await group.play(async () => {
    await group.writeUnreplicated();
    await group.commit(10n, leaderEpoch);
    const consumer = await group.consume({ handle: group.handle });
    await group.pause(2 * settleMs);
    expect(consumer.health()).toMatchObject({ blocked: [], lag: 0 });
    await group.truncate();
    await group.pause(settleMs);
    expect(group.handled).toEqual(Array(8).fill('new'));
  });
});

test('a broker without OffsetForLeaderEpoch is read without validation', async () => {
  const group = new Scenario();
  await group.play(async () => {
    const transport = group.cluster.transport();
    const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
      if (api.key === offsetForLeaderEpoch.key)
        throw new ProtocolError('The broker does not know it.', protocolErrorCodes.UNSUPPORTED_VERSION);
      const limit = api.key === fetch.key ? { versions: { min: 4, max: 8 } } : {};
      return transport.request(brokerId, api, body, { ...options, ...limit });
    };
    await group.consume({ transport: changedTransport(transport, { request }), handle: group.handle });
    await group.write('kept', 5);
    await group.until(() => group.committed() === 5);
    group.partition.moveLeader();
    await group.write('kept', 5);
    await group.until(() => group.committed() === 10);
    expect(group.warnings).toEqual([]);
  });
});

test.each([
  ['its start', true, 8],
  ['nothing', false, 8],
  ['nothing, and the log is shorter', false, 2],
])(
  'H2: an offset in the database skips no new record if the group committed %s',
  async (_, commitsStart, newRecords) => {
    const group = new Scenario();
    await group.play(async () => {
      const stored: StoredOffset[] = [];
      const dedup: MessageDeduplicator<object, object> = {
        commitsOffsets: true,
        offsets: async () => stored,
        processBatch: () => Promise.reject(new Error('not used')),
        process: async (message, handler, { topic, partition, topicId = null, reader = null }) => {
          await handler(message, {});
          stored[0] = { topic, partition, topicId, reader, nextOffset: message.offset + 1n };
          return { status: 'processed' };
        },
      };
      const match = { api: 'offsetCommit', nth: commitsStart ? 2 : 1, times: Number.POSITIVE_INFINITY } as const;
      const refused = group.cluster.faults.injectError(protocolErrorCodes.UNKNOWN_MEMBER_ID, match);
      const first = await group.consume({ dedup, commitIntervalMs: 600_000, handle: () => {} });
      if (commitsStart) await group.until(() => group.committed() === 0);
      await group.writeUnreplicated();
      await group.until(() => stored[0]?.nextOffset === 10n);
      await first.close();
      refused.cancel();
      expect(group.committed()).toBe(commitsStart ? 0 : null);
      await group.truncate(newRecords);
      await group.consume({ dedup, from: 'latest', handle: group.handle });
      await group.pause(settleMs);
      expect(group.count('new')).toBe(newRecords);
    });
  },
);

test.each([
  ['while it runs', false],
  ['between two owners', true],
])('with holdKeys, a truncation %s loses neither a waiting message nor a new one', async (_, isHandedOver) => {
  const group = new Scenario();
  let isBroken = true;
  const handle = (message: ConsumerMessage): void => {
    if (isBroken && message.offset === 1n) throw new Error('declined');
    group.handle(message);
  };
  await group.play(async () => {
    await group.writeUnreplicated();
    const first = await group.consume({ holdKeys: true, handle });
    await group.until(() => group.handled.length === 9);
    if (isHandedOver) await first.close();
    await group.truncate();
    if (isHandedOver) await group.consume({ holdKeys: true, handle });
    await group.pause(settleMs);
    expect([group.count('kept'), group.count('new'), group.committed()]).toEqual([4, 8, 1]);
    isBroken = false;
    await group.until(() => group.committed() === 13);
    expect([group.count('kept'), group.count('new')]).toEqual([5, 8]);
  });
});
