import type { StoredOffset } from '@sendonce/foundation';
import { metadata, offsetCommit, offsetFetch, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { describe, expect, test } from 'vitest';
import { Coordinator } from '../group/coordinator.ts';
import type { Consumer, ConsumerMessage, MessageDeduplicator } from '../index.ts';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { type TopicIds, withTopicIds } from '../testkit/older-brokers.testkit.ts';
import { groupProtocols, numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const fresh = numbers(20, 100);
const settleMs = 15_000;

/** The old topic has the values 0 to 4, and the new one more, so that the old offsets are within its log. */
class Scenario extends SimulatedGroup {
  readonly handled: string[] = [];
  readonly #gate = Promise.withResolvers<void>();
  readonly openGate = (): void => this.#gate.resolve();

  constructor() {
    super(1, { autoCreateTopics: false, topics: { payments: {} } });
  }

  readonly handle = ({ value }: ConsumerMessage): void => void this.handled.push(String(value));

  /** The last message of the old topic runs until the gate opens. */
  readonly handleGated = async (message: ConsumerMessage): Promise<void> => {
    this.handle(message);
    if (String(message.value) === '4') await this.#gate.promise;
  };

  async fill(values: readonly string[]): Promise<void> {
    const producer = await createProducer({ transport: this.cluster.transport(), runtime: this.runtime });
    await Promise.all(values.map((value) => producer.send({ topic: 'payments', value })));
    await producer.close();
  }

  async recreate(afterMs = 0, values = fresh): Promise<void> {
    this.cluster.deleteTopic('payments');
    if (afterMs > 0) await this.pause(afterMs);
    this.cluster.createTopic('payments', {});
    await this.fill(values);
  }

  /** As a tool does it. */
  async commit(offset: number, committedMetadata: string, committedLeaderEpoch = -1): Promise<void> {
    const partitions = [
      { partitionIndex: 0, committedOffset: BigInt(offset), committedMetadata, committedLeaderEpoch },
    ];
    const request = { groupId: 'ledger', topics: [{ name: 'payments', partitions }] };
    await this.#coordinator().request(offsetCommit, request);
    expect(this.committed()).toBe(offset);
  }

  async committedMetadata(): Promise<string> {
    const request = { groups: [{ groupId: 'ledger', topics: null }] };
    const { body } = await this.#coordinator().request(offsetFetch, request);
    return body.groups[0]!.topics[0]!.partitions[0]!.metadata!;
  }

  async expectNewTopicRead(): Promise<void> {
    await this.pause(settleMs);
    expect(this.handled).toEqual([...numbers(5), ...fresh]);
    expect(this.committed()).toBe(fresh.length);
    expect(this.warnings.filter((warning) => warning.includes('internal error'))).toEqual([]);
  }

  #coordinator(): Coordinator {
    return new Coordinator(this.cluster.transport(), 'ledger', this.runtime);
  }
}

/** Stores its offset with the effect, and skips nothing. */
function storingOffsets(): MessageDeduplicator<object, object> {
  const stored: StoredOffset[] = [];
  return {
    commitsOffsets: true,
    offsets: async () => [...stored],
    processBatch: () => Promise.reject(new Error('not used')),
    process: async (message, handler, { topic, partition, topicId = null, reader = null }) => {
      await handler(message, {});
      stored[0] = { topic, partition, topicId, reader, nextOffset: message.offset + 1n };
      return { status: 'processed' };
    },
  };
}

describe.each<['classic' | 'consumer', TopicIds]>([
  ['consumer', 'in Fetch'],
  ['classic', 'in Fetch'],
  ['classic', 'in Metadata'],
])('H1: a recreated topic is read once from its beginning (%s protocol, topic IDs %s)', (groupProtocol, topicIds) => {
  const optionsIn = (group: Scenario) => ({
    groupProtocol,
    transport: withTopicIds(topicIds, group.cluster.transport()),
    handle: group.handleGated,
  });

  test.each([0, 8_000])('while a handler runs, after %i ms without the topic', async (afterMs) => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill(numbers(5));
      const consumer = await group.consume(optionsIn(group));
      await group.until(() => group.handled.length === 5);
      await group.recreate(afterMs);
      await group.pause(8_000);
      group.openGate();
      await group.expectNewTopicRead();
      expect(group.eventsOf('topic-recreated')).toEqual([{ type: 'topic-recreated', topic: 'payments', partition: 0 }]);
      expect(consumer.health().incidents).toMatchObject([{ reason: expect.stringContaining('created again') }]);
    });
  });

  test('while the consumer is paused', async () => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill(numbers(5));
      const consumer = await group.consume({ ...optionsIn(group), handle: group.handle });
      await group.until(() => group.committed() === 5);
      consumer.pause();
      await group.pause(1_000);
      await group.recreate();
      await group.pause(100);
      expect(group.handled).toHaveLength(5);
      consumer.resume();
      await group.expectNewTopicRead();
    });
  });

  test('by the successor of a consumer that closes without having noticed, and commits nothing', async () => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill(numbers(5));
      const first = await group.consume(optionsIn(group));
      await group.until(() => group.handled.length === 5);
      first.pause();
      await group.pause(6_000);
      const closing = first.close();
      await group.recreate();
      group.openGate();
      await closing;
      expect(group.committed()).toBeNull();
      await group.consume(optionsIn(group));
      await group.expectNewTopicRead();
    });
  });

  test.each(['earliest', 'latest'] as const)('if a commit in flight lands in it (from: %s)', async (from) => {
    const group = new Scenario();
    await group.play(async () => {
      const first = await group.consume({ ...optionsIn(group), from });
      await first.ready();
      await group.fill(numbers(5));
      await group.until(() => group.committed() === 4);
      group.cluster.faults.delay({ api: 'offsetCommit' }, { requestMs: 1_500 });
      const closing = first.close();
      group.openGate();
      await group.pause(500);
      await group.recreate();
      await closing;
      expect(group.committed()).toBe(5);
      const second = await group.consume({ ...optionsIn(group), from });
      second.pause();
      expect((await second.committed())[0]!.committed).not.toBe(5n);
      second.resume();
      await group.expectNewTopicRead();
      expect(group.eventsOf('topic-recreated')).not.toEqual([]);
    });
  });

  // With the consumer protocol, the new topic may already have another owner, whose offset would be overwritten.
  test.each([
    ['ends after the recreation', null],
    ['ends while the topic is missing', null],
    ['is delayed on the network', 5],
  ])('if a transaction %s (offset in the new topic: %s)', async (when, committed) => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill(numbers(5));
      const { cluster, runtime } = group;
      const transactions = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'one' });
      const first = await group.consume({ ...optionsIn(group), transactions });
      await group.until(() => group.handled.length === 5);
      const closing = first.close();
      if (when === 'is delayed on the network') {
        cluster.faults.delay({ api: 'txnOffsetCommit' }, { requestMs: 1_500 });
        group.openGate();
        await group.pause(500);
      }
      if (when === 'ends while the topic is missing') runtime.schedule(100, group.openGate);
      await group.recreate(when === 'ends while the topic is missing' ? 3_000 : 0);
      await group.pause(2_000);
      group.openGate();
      await closing;
      expect(group.committed()).toBe(committed);
      await group.consume({ ...optionsIn(group), transactions });
      await group.expectNewTopicRead();
      await transactions.close();
    });
  });

  test('and not taken for a truncated one while metadata is unavailable', async () => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill(numbers(5));
      const consumer = await group.consume({ ...optionsIn(group), handle: group.handle });
      await group.until(() => group.committed() === 5);
      consumer.pause();
      await group.pause(1_000);
      await group.recreate(0, fresh.slice(0, 3));
      const outage = group.cluster.faults.loseRequest({ api: 'metadata', times: Number.POSITIVE_INFINITY });
      consumer.resume();
      await group.pause(3_000);
      outage.cancel();
      await group.pause(4 * settleMs);
      expect(group.eventsOf('log-truncated')).toEqual([]);
      expect(group.handled).toEqual([...numbers(5), ...fresh.slice(0, 3)]);
    });
  });

  test('if the deduplicator stores an old offset after the consumer has noticed', async () => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill(numbers(5));
      const dedup = storingOffsets();
      const first = await group.consume({ ...optionsIn(group), dedup });
      await group.until(() => group.handled.length === 5);
      await group.recreate();
      await group.pause(8_000);
      const closing = first.close();
      group.openGate();
      await closing;
      await group.consume({ ...optionsIn(group), dedup });
      await group.expectNewTopicRead();
    });
  });

  test("if no consumer ran and only the deduplicator's offset shows it, also from latest", async () => {
    const group = new Scenario();
    await group.play(async () => {
      const options = { dedup: storingOffsets(), handle: group.handle, from: 'latest' } as const;
      const first = await group.consume({ ...optionsIn(group), ...options });
      await first.ready();
      await group.fill(numbers(5));
      await group.until(() => group.committed() === 5);
      await first.close();
      await group.recreate();
      await group.consume({ ...optionsIn(group), ...options });
      await group.expectNewTopicRead();
    });
  });
});

test.each([
  ['was seen missing', 3_000, fresh],
  ['is shorter than the position', 0, fresh.slice(0, 3)],
])('H1: without topic IDs, a recreated topic that %s is read from its beginning', async (_, afterMs, values) => {
  const group = new Scenario();
  await group.play(async () => {
    await group.fill(numbers(5));
    const transport = withTopicIds('nowhere', group.cluster.transport());
    const consumer = await group.consume({ transport, groupProtocol: 'classic', handle: group.handle });
    await group.until(() => group.committed() === 5);
    if (afterMs === 0) consumer.pause();
    await group.pause(1_000);
    await group.recreate(afterMs, values);
    consumer.resume();
    await group.pause(settleMs);
    expect(group.handled).toEqual([...numbers(5), ...values]);
  });
});

test.each([
  ['by an earlier release', 0, fresh],
  ['by an earlier release, after elections', 3, fresh],
  ['by a tool', -1, []],
])('H1: an offset beyond the log end was committed without a tag %s', async (_, leaderEpoch, expected) => {
  const group = new Scenario();
  await group.play(async () => {
    await group.fill(fresh);
    await group.commit(500, '', leaderEpoch);
    await group.consume({ handle: group.handle });
    await group.pause(4 * settleMs);
    expect([group.handled, group.committed()]).toEqual([expected, fresh.length]);
  });
});

test("a row that the recreated topic's owner has taken is not reported as lost", async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.fill(numbers(5));
    const dedup = storingOffsets();
    const consumer = await group.consume({ groupProtocol: 'classic', dedup, handle: group.handle });
    await group.until(() => group.committed() === 5);
    consumer.pause();
    await group.pause(1_000);
    await group.recreate();
    const [row] = await dedup.offsets!(['payments']);
    Object.assign(row!, { topicId: (await group.cluster.transport().metadata(['payments'])).topics[0]!.topicId });
    await group.pause(settleMs);
    expect(group.eventsOf('store-behind')).toEqual([]);
  });
});

test('offsets that were stored before the brokers gained topic IDs are not taken for lost', async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.fill(numbers(5));
    const dedup = storingOffsets();
    for (const topicIds of ['nowhere', 'in Fetch', 'in Fetch'] as const) {
      const transport = withTopicIds(topicIds, group.cluster.transport());
      const consumer = await group.consume({ groupProtocol: 'classic', transport, dedup, handle: group.handle });
      await group.pause(settleMs);
      await consumer.close();
    }
    expect([group.handled, group.eventsOf('store-behind')]).toEqual([numbers(5), []]);
  });
});

test('a paused partition stays paused in the recreated topic', async () => {
  const group = new Scenario();
  const partitions = [{ topic: 'payments', partition: 0 }];
  await group.play(async () => {
    await group.fill(numbers(5));
    const consumer = await group.consume({ groupProtocol: 'classic', metadataMaxAgeMs: 1_000, handle: group.handle });
    await group.until(() => group.committed() === 5);
    consumer.pause(partitions);
    await group.recreate();
    await group.pause(settleMs);
    expect([group.handled.length, group.committed()]).toEqual([5, 0]);
    consumer.resume(partitions);
    await group.expectNewTopicRead();
  });
});

test("with from: 'latest', the start of a recreated topic is committed at once, since a successor would skip to its end", async () => {
  const group = new Scenario();
  await group.play(async () => {
    const consumer = await group.consume({ from: 'latest', commitIntervalMs: 60_000, handle: group.handle });
    await consumer.ready();
    await group.recreate(0, []);
    await group.until(() => group.eventsOf('topic-recreated').length > 0);
    await group.pause(100);
    expect(group.committed()).toBe(0);
  });
});

test('metadata from a broker that still has the deleted topic does not make the new one start again', async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.fill(numbers(5));
    const own = group.cluster.transport();
    const outdated = await own.metadata(['payments']);
    let staleResponses = 0;
    const metadata: ProtocolTransport['metadata'] = async (...request) =>
      staleResponses-- > 0 ? outdated : own.metadata(...request);
    await group.consume({
      transport: changedTransport(own, { metadata }),
      metadataMaxAgeMs: 1_000,
      handle: group.handle,
    });
    await group.until(() => group.committed() === 5);
    await group.recreate();
    await group.until(() => group.committed() === fresh.length);
    staleResponses = 3;
    await group.expectNewTopicRead();
  });
});

test('where OffsetCommit takes topic IDs, a commit in flight does not reach the recreated topic', async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.fill(numbers(5));
    const own = group.cluster.transport();
    // The in-memory broker ends at version 9, so this plays version 10 in front of it.
    const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
      if (api.key !== offsetCommit.key) return own.request(brokerId, api, body, options);
      expect(options.versions?.max).toBe(10);
      await group.pause(1_000);
      const { topicId } = (body as { topics: { topicId: string }[] }).topics[0]!;
      const isCurrent = topicId === (await own.metadata(['payments'])).topics[0]!.topicId;
      if (isCurrent) await own.request(brokerId, api, body, options);
      const partitions = [{ partitionIndex: 0, errorCode: isCurrent ? 0 : protocolErrorCodes.UNKNOWN_TOPIC_ID }];
      return { version: 10, body: { topics: [{ name: '', topicId, partitions }] } } as never;
    };
    const consumer = await group.consume({ transport: changedTransport(own, { request }), handle: group.handleGated });
    await group.until(() => group.committed() === 4);
    const closing = consumer.close();
    group.openGate();
    await group.pause(500);
    await group.recreate();
    await closing;
    expect(group.committed()).toBeNull();
    expect(group.warnings).toEqual([]);
  });
});

test('an offset that was copied from another cluster with its metadata, as by MirrorMaker, is used', async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.fill(numbers(5));
    const first = await group.consume({ handle: group.handle });
    await group.until(() => group.committed() === 5);
    await first.close();
    const metadata = await group.committedMetadata();
    group.cluster.replace();
    await group.fill(['mirrored', 'mirrored', ...fresh]);
    await group.commit(2, metadata);
    await group.consume({ handle: group.handle });
    await group.pause(settleMs);
    expect(group.handled).toEqual([...numbers(5), ...fresh]);
  });
});

test.each([
  ['another cluster', /last read in another cluster/],
  ['a deleted topic', /deleted and created again/],
])('a stored offset of %s is reported as such, and the topic is read from its beginning', async (origin, warning) => {
  const group = new Scenario();
  await group.play(async () => {
    const options = { handle: group.handle, dedup: storingOffsets() };
    await group.fill(numbers(5));
    const first = await group.consume(options);
    await group.until(() => group.committed() === 5);
    await first.close();
    if (origin === 'another cluster') group.cluster.replace();
    await group.recreate();
    await group.consume({ ...options, from: 'latest' });
    await group.expectNewTopicRead();
    expect(group.warnings).toEqual([expect.stringMatching(warning)]);
  });
});

test('the stored offset in mirrored commit metadata is not taken for a database failover', async () => {
  const group = new Scenario();
  await group.play(async () => {
    const options = { handle: group.handle, dedup: storingOffsets() };
    await group.fill(numbers(5));
    const first = await group.consume(options);
    await group.until(() => group.committed() === 5);
    await first.close();
    const metadata = await group.committedMetadata();
    group.cluster.replace();
    await group.fill([...numbers(5), ...fresh]);
    await group.commit(5, metadata);
    await group.consume({ ...options, dedup: storingOffsets() });
    await group.pause(settleMs);
    expect(group.handled).toEqual([...numbers(5), ...fresh]);
  });
});

test.each<['classic' | 'consumer', TopicIds]>([
  ...groupProtocols.map((each): [typeof each, TopicIds] => [each, 'in Fetch']),
  ['classic', 'nowhere'],
])(
  'H1: in another cluster the consumer starts over and reports it (%s, topic IDs %s)',
  async (groupProtocol, topicIds) => {
    const group = new Scenario();
    await group.play(async () => {
      await group.fill(numbers(5));
      const transport = withTopicIds(topicIds, group.cluster.transport());
      const consumer = await group.consume({ transport, groupProtocol, handle: group.handleGated });
      await group.until(() => group.handled.length === 5);
      const from = transport.clusterId;
      group.cluster.replace();
      await group.fill(fresh);
      await group.pause(8_000);
      group.openGate();
      await group.expectNewTopicRead();
      expect(group.eventsOf('cluster-changed')).toEqual([{ type: 'cluster-changed', from, to: transport.clusterId }]);
      expect(consumer.health().incidents).toContainEqual(
        expect.objectContaining({ reason: expect.stringContaining(`instead of ${from}`) }),
      );
    });
  },
);

test('H5: a classic member of a KIP-848 group does not read a recreated topic whose partition has gone to another member', async () => {
  const group = new SimulatedGroup(2, { autoCreateTopics: false });
  await group.play(async () => {
    const handled: string[] = [];
    const ownedBy = ({ assignment }: Consumer) => assignment.map(({ partition }) => partition);
    const options = {
      commitIntervalMs: 60_000,
      handle: ({ value }: ConsumerMessage) => void handled.push(String(value)),
    };
    // The classic member sees the new topic long before a heartbeat tells it of the rebalance.
    const classic = await group.consume({ ...options, groupProtocol: 'classic', heartbeatIntervalMs: 14_000 });
    await classic.ready();
    const other = await group.consume({ ...options, groupProtocol: 'consumer' });
    await group.pause(2 * settleMs);
    const [before] = ownedBy(classic);
    group.cluster.deleteTopic('payments');
    group.cluster.createTopic('payments', { partitions: 2 });
    for (const partition of [0, 1]) await group.send([String(partition)], partition);
    await group.pause(2 * settleMs);
    expect(ownedBy(other)).toEqual([before]);
    expect(handled.sort()).toEqual(['0', '1']);
  });
});

test('a classic group reads a recreated topic without waiting for a rebalance', async () => {
  const group = new Scenario();
  await group.play(async () => {
    await group.fill(numbers(5));
    const options = { groupProtocol: 'classic', handle: group.handle } as const;
    await Promise.all([group.consume(options), group.consume(options)]);
    await group.pause(settleMs);
    const joins = group.cluster.faults.delay(
      { api: 'joinGroup', times: Number.POSITIVE_INFINITY },
      { requestMs: 2 * settleMs },
    );
    await group.recreate();
    await group.expectNewTopicRead();
    joins.cancel();
  });
});

test.each(['deleted', 'recreated'])(
  'H5: a member gives up a partition at once although another topic of its assignment was just %s',
  async (change) => {
    const group = new SimulatedGroup(2, { autoCreateTopics: false });
    await group.play(async () => {
      group.cluster.createTopic('refunds', {});
      const inner = group.cluster.transport();
      let isArmed = false;
      const transport = changedTransport(inner, {
        async request(brokerId, api, ...rest) {
          const response = await inner.request(brokerId, api, ...rest);
          if (isArmed && api.name === 'ConsumerGroupHeartbeat' && Object(response.body).assignment !== null) {
            // The assignment that revokes a partition is on its way, and still has the ID of the old topic.
            isArmed = false;
            group.cluster.deleteTopic('refunds');
            if (change === 'recreated') group.cluster.createTopic('refunds', {});
            await group.pause(1_000);
          }
          return response;
        },
      });
      const handled: string[] = [];
      const options = { groupProtocol: 'consumer', metadataMaxAgeMs: 500 } as const;
      const handle = ({ topic, value }: ConsumerMessage) => void handled.push(`${topic} ${value}`);
      await group.consume({ ...options, transport, topics: ['payments', 'refunds'], handle });
      await group.pause(settleMs);
      isArmed = true;
      group.events.length = 0;
      await group.consume({ ...options, handle });
      await group.pause(settleMs);
      expect(isArmed).toBe(false);
      expect(group.eventsOf('partitions-assigned').flatMap(({ partitions }) => partitions)).toContainEqual(
        expect.objectContaining({ topic: 'payments' }),
      );
      for (const partition of [0, 1]) await group.send([String(partition)], partition);
      if (change === 'recreated') await group.send(['0'], 0, { topic: 'refunds' });
      await group.pause(settleMs);
      expect(handled.sort()).toEqual(['payments 0', 'payments 1', ...(change === 'recreated' ? ['refunds 0'] : [])]);
    });
  },
);

test.each<[TopicIds, 'on time' | 'late']>([
  ['in Fetch', 'late'],
  ['in Metadata', 'late'],
  ['in Metadata', 'on time'],
  ['nowhere', 'on time'],
])(
  'H1: a leader reads a topic once that is recreated while its pattern matches nothing (topic IDs %s, old commit %s)',
  async (topicIds, commit) => {
    const group = new Scenario();
    await group.play(async () => {
      const base = withTopicIds(topicIds, group.cluster.transport());
      const recreated = Promise.withResolvers<void>();
      let holdsCommits = false;
      let listings = 0;
      const transport = changedTransport(base, {
        request: async (brokerId, api, request, options) => {
          if (api.key === offsetCommit.key && holdsCommits) await recreated.promise;
          const response = await base.request(brokerId, api, request, options);
          if (api.key === metadata.key && (request as { topics: unknown }).topics === null) listings++;
          return response;
        },
      });
      const untilMatchedAgain = (before = listings) => group.until(() => listings > before);
      const options = { groupProtocol: 'classic', handle: group.handle } as const;
      group.cluster.createTopic('other', {});
      await (await group.consume({ ...options, topics: /^pay/, transport, metadataMaxAgeMs: 7_000 })).ready();
      // The second member keeps the rebalance open until its next heartbeat.
      await group.consume({ ...options, topics: ['other'] });
      await group.pause(10_000);
      await untilMatchedAgain();
      await group.pause(1_500);
      holdsCommits = commit === 'late';
      await group.fill(numbers(5));
      await group.pause(5_400);

      group.cluster.deleteTopic('payments');
      await untilMatchedAgain();
      await group.pause(20);
      group.cluster.createTopic('payments', {});
      recreated.resolve();
      await group.fill(fresh);
      await group.expectNewTopicRead();
      expect(group.eventsOf('topic-recreated')).toHaveLength(1);
    });
  },
);
