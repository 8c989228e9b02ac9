// Headers, commit metadata and position keys exactly as the release of format 1 wrote them. Never change these fixtures.
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { offsetCommit } from '@sendonce/kafka-protocol';
import { expect, test } from 'vitest';
import { type ConsumerMessage, type MessageDeduplicator, retryTopicsThenDeadLetter } from '../index.ts';
import { metadataOf, readingIn } from '../partition/metadata/reading.ts';
import { returnFrom } from '../testkit/dead-letters.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const retryHeaders = {
  trace: '1',
  'delayed-topic': 'payments',
  'delayed-partition': '0',
  'delayed-offset': '0',
  'delayed-timestamp': '1798000000000',
  'delayed-group': 'ledger',
  'delayed-attempts': '1',
  'delayed-error': 'Error: no such account',
  'delayed-error-code': 'E_ACCOUNT',
};
const deadLetterHeaders = {
  trace: '1',
  'parked-topic': 'payments',
  'parked-partition': '0',
  'parked-offset': '0',
  'parked-timestamp': '1798000000000',
  'parked-group': 'ledger',
  'parked-attempts': '2',
  'parked-error': 'Error: no such account',
  'parked-error-code': 'E_ACCOUNT',
};
const commitMetadata = 'sendonce reading 1x2k9f0ab3 stored 3';
const storedReader = '1x2k9f0ab3 ledger';
const retryPositionKey = (topicId: string) => `payments//position:0:0:payments.retry:${topicId}`;

/** A replay has the fixtures' timestamp, which lies in the simulated clock's future. */
const payments = { configs: { 'message.timestamp.after.max.ms': String(Number.MAX_SAFE_INTEGER) } };
const createGroup = () => new SimulatedGroup(1, { topics: { payments, 'payments.retry': {}, failed: {} } });
const headersOf = ({ headers }: ConsumerMessage) =>
  Object.fromEntries(headers.map(([name, value]) => [name, String(value)]));

async function policyOf(group: SimulatedGroup) {
  const delays = [{ topic: 'payments.retry', afterMs: 10 }];
  return retryTopicsThenDeadLetter({ producer: await group.producer(), topic: 'failed', delays });
}

async function topicIdOf({ cluster }: SimulatedGroup, topic: string): Promise<string> {
  const transport = cluster.transport();
  await transport.connect();
  const { topics } = await transport.metadata([topic]);
  await transport.close();
  return topics[0]!.topicId!;
}

test('a message in a retry topic is retried, and dead-lettered with its origin', async () => {
  const group = createGroup();
  const deadLetters: ConsumerMessage[] = [];
  await group.play(async () => {
    await group.send(['one'], 0, { topic: 'payments.retry', headers: retryHeaders });
    const error = Object.assign(new Error('no such account'), { code: 'E_ACCOUNT' });
    await group.consume({ onFailure: await policyOf(group), handle: () => Promise.reject(error) });
    await group.consume({
      groupId: 'support',
      topics: ['failed'],
      handle: (message) => void deadLetters.push(message),
    });
    await group.until(() => deadLetters.length === 1);
  });
  expect(headersOf(deadLetters[0]!)).toEqual(deadLetterHeaders);
});

test('messages in a retry topic and from a dead-letter topic have the position key of their original', async () => {
  const group = createGroup();
  const handled: string[] = [];
  await group.play(async () => {
    await group.send(['one'], 0, { timestamp: Number(retryHeaders['delayed-timestamp']) });
    await group.consume({
      dedup: createDeduplicator({ store: memoryStore(), namespace: 'n', onMissingKey: 'use-position' }),
      onFailure: await policyOf(group),
      handle: ({ topic }) => void handled.push(topic),
    });
    await group.until(() => handled.length === 1);
    await group.send(['one'], 0, { topic: 'payments.retry', headers: retryHeaders });
    await group.send(['one'], 0, { topic: 'failed', headers: deadLetterHeaders });
    expect(await returnFrom(group, 'failed')).toEqual({ returned: 1, left: 0, withoutOrigin: 0 });
    await group.pause(5_000);
  });
  expect(handled).toEqual(['payments']);
  expect(
    group
      .eventsOf('message-duplicate')
      .map(({ topic }) => topic)
      .sort(),
  ).toEqual(['payments', 'payments.retry']);
});

test('the position key that was stored for a message in a retry topic still counts', async () => {
  const group = createGroup();
  const store = memoryStore();
  const handled: string[] = [];
  await group.play(async () => {
    const key = Buffer.from(retryPositionKey(await topicIdOf(group, 'payments.retry')));
    const source = { topic: 'payments.retry', partition: 0, offset: 0n };
    const times = { leaseMs: 60_000, retentionMs: 600_000 };
    const [lease] = await store.claim('n', [{ key, source, fingerprint: null, note: null }], times);
    if (lease?.state === 'leased') await store.complete('n', [{ key, fence: lease.fence, result: null }], 600_000);
    await group.send(['one'], 0, { topic: 'payments.retry', headers: retryHeaders });
    await group.consume({
      dedup: createDeduplicator({ store, namespace: 'n', onMissingKey: 'use-position', fingerprint: false }),
      onFailure: await policyOf(group),
      handle: ({ topic }) => void handled.push(topic),
    });
    await group.pause(20_000);
  });
  expect([handled, group.eventsOf('message-duplicate').length]).toEqual([[], 1]);
});

test.each([
  ['ahead of the commit', 4n, [4n], []],
  ['behind it', 1n, [1n, 2n, 3n, 4n], [{ had: 3n, has: 1n }]],
])('commit metadata is compared with a database that is %s', async (_, nextOffset, expected, behind) => {
  const group = createGroup();
  const processed: bigint[] = [];
  await group.play(async () => {
    await group.send(numbers(5));
    const transport = group.cluster.transport();
    await transport.connect();
    const partitions = [{ partitionIndex: 0, committedOffset: 3n, committedMetadata: commitMetadata }];
    const request = { groupId: 'ledger', topics: [{ name: 'payments', partitions }] };
    // Only the coordinator accepts it.
    for (const { brokerId } of (await transport.metadata([])).brokers)
      await transport.request(brokerId, offsetCommit, request, {
        timeoutMs: 5_000,
        connection: 'old',
        versions: { min: 2, max: 9 },
      });
    await transport.close();
    const topicId = await topicIdOf(group, 'payments');
    const row = { topic: 'payments', partition: 0, topicId, nextOffset, reader: storedReader };
    const dedup: MessageDeduplicator<unknown, unknown> = {
      commitsOffsets: true,
      offsets: async () => [row],
      async process({ offset }) {
        processed.push(offset);
        row.nextOffset = offset + 1n;
        return { status: 'processed' };
      },
      processBatch: async () => [],
    };
    await group.consume({ dedup, handle: () => {} });
    await group.until(() => group.committed() === 5);
  });
  expect(processed).toEqual(expected);
  expect(group.eventsOf('store-behind')).toMatchObject(behind);
});

test('ordinary commit metadata is still written in format 1', () => {
  expect(metadataOf(readingIn(commitMetadata))).toBe(commitMetadata);
});
