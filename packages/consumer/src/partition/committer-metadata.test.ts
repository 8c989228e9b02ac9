import { describe, expect, test } from 'vitest';
import { type ConsumerMessage, MessageHeaders } from '../model/message.ts';
import { type StubPartition, setUp } from '../testkit/stub-committer.testkit.ts';
import { type Blockage, blockageIn, crashesIn, decodeMetadata, heldKeyFinder, heldKeysIn } from './commit-metadata.ts';
import { CrashCount } from './crashes.ts';
import { type KeyQueue, KeyQueues } from './key-queues.ts';

type Broker = ReturnType<typeof setUp>['broker'];

/** The metadata that the next owner of the first partition would fetch. */
const metadataAt = (broker: Broker): string => broker.stored.get(0)!.committedMetadata;

test('a commit has the member’s identity, the leader epoch and the topic’s initial partition count', async () => {
  const { first, broker, commit } = setUp();
  first.commits.initialCount = 3;
  await commit();
  expect(broker.request).toMatchObject({ groupId: 'ledger', memberId: 'm', generationIdOrMemberEpoch: 1 });
  expect(broker.stored.get(0)).toMatchObject({ committedOffset: 5n, committedLeaderEpoch: 2 });
  expect(decodeMetadata(metadataAt(broker)).initialCount).toBe(3);
});

describe('the reason why a partition is blocked', () => {
  const blockage: Blockage = { cause: 'handler', code: 'ECONNRESET', offset: 5, sinceMs: 1_000 };

  async function setUpBlocked() {
    const context = setUp();
    await context.commit([context.first]);
    expect(context.first.commits.noteBlockage(blockage)).toBe(true);
    await context.commit([context.first]);
    return context;
  }

  test('is committed once, although the offset is unchanged', async () => {
    const { first, broker, commit } = await setUpBlocked();
    expect(first.commits.noteBlockage({ ...blockage, sinceMs: 2_000 })).toBe(false);
    await commit([first]);
    expect([broker.commits, blockageIn(metadataAt(broker))]).toEqual([['0:5', '0:5'], blockage]);
  });

  test.each([{ cause: 'store' }, { code: null }, { offset: 6 }])(
    'is committed again if it changes (%o)',
    async (change) => {
      const { first, broker, commit } = await setUpBlocked();
      expect(first.commits.noteBlockage({ ...blockage, ...change })).toBe(true);
      await commit([first]);
      expect(blockageIn(metadataAt(broker))).toEqual({ ...blockage, ...change });
    },
  );

  test.each<[string, (partition: StubPartition) => unknown]>([
    ['is no longer blocked', ({ commits }) => commits.noteBlockage(null)],
    ['advances', ({ handling }) => handling.handledTo++],
    ['is revoked', (partition) => Object.assign(partition, { isActive: false })],
  ])('is removed when the partition %s', async (_, change) => {
    const { first, broker, commit } = await setUpBlocked();
    change(first);
    await commit([first]);
    expect(metadataAt(broker)).toBe('');
    expect(first.commits.noteBlockage(null)).toBe(false);
  });

  test('follows a commit that was in flight when the partition became blocked', async () => {
    const { first, broker, start, commit } = setUp();
    void start([first]);
    first.commits.noteBlockage(blockage);
    await commit([first]);
    expect(blockageIn(metadataAt(broker))).toEqual(blockage);
  });

  test('causes no commit if the handler commits offsets in transactions', async () => {
    const { first, broker, commit } = setUp();
    first.commits.useTransactions();
    await commit([first]);
    expect(first.commits.noteBlockage(blockage)).toBe(false);
    await commit([first]);
    expect(broker.commits).toEqual(['0:5']);
  });
});

test('a crash is counted before a suspect runs and taken back afterwards, with one commit each', async () => {
  const { first, broker, commit } = setUp();
  const crashes = new CrashCount(first, { starts: 2, byOffset: new Map() });
  first.commits.crashes = crashes;
  const counts = [];
  for (const step of [() => {}, () => crashes.begin(5), () => crashes.end(5, false)]) {
    step();
    await commit([first]);
    await commit([first]);
    counts.push(crashesIn(metadataAt(broker), 5));
  }
  expect(counts).toEqual([
    { starts: 3, byOffset: new Map() },
    { starts: 3, byOffset: new Map([[5, 1]]) },
    { starts: 3, byOffset: new Map() },
  ]);
  expect(broker.commits).toEqual(['0:5', '0:5', '0:5']);
});

describe('with holdKeys', () => {
  /** Reads `count` records from offset 5 on, each with its own record key. None of them has finished. */
  function read(partition: StubPartition, count: number) {
    const keyQueues = new KeyQueues(5, null);
    partition.handling.list = keyQueues;
    const messages = Array.from({ length: count }, (_, index) => ({
      offset: BigInt(5 + index),
      key: Buffer.from(`account ${index}`),
      value: null,
      headers: new MessageHeaders(),
    })) as ConsumerMessage[];
    const byIndex: KeyQueue[] = messages.map((message) => keyQueues.add(message)!);
    return { keyQueues, messages, byIndex };
  }

  /** The offsets of those `messages` that the next owner of the first partition would deliver. */
  function redelivered(broker: Broker, messages: readonly ConsumerMessage[]): number[] {
    const committed = Number(broker.stored.get(0)!.committedOffset);
    const held = heldKeysIn(metadataAt(broker), committed);
    const find = held && heldKeyFinder(held);
    return messages
      .filter((each) => each.offset >= committed && (held === null || each.offset >= held.readTo || find!(each)))
      .map(({ offset }) => Number(offset));
  }

  test('a record that finishes behind an unfinished one is committed once, in the metadata', async () => {
    const { first, broker, commit } = setUp();
    const { keyQueues, messages, byIndex } = read(first, 3);
    await commit([first]);
    expect(redelivered(broker, messages)).toEqual([5, 6, 7]);
    keyQueues.finish(byIndex[1]!);
    await commit([first]);
    await commit([first]);
    expect([broker.commits, redelivered(broker, messages)]).toEqual([
      ['0:5', '0:5'],
      [5, 7],
    ]);
  });

  test('the metadata has the leader epoch of the last record read, which reveals a truncated log', async () => {
    const { first, broker, commit } = setUp();
    read(first, 3);
    await commit([first]);
    expect(heldKeysIn(metadataAt(broker), 5)).toMatchObject({ readTo: 8, leaderEpoch: 3 });
  });

  test('a record that finishes while a commit is in flight is in the next one', async () => {
    const { first, broker, start, commit } = setUp();
    const { keyQueues, messages, byIndex } = read(first, 3);
    void start([first]);
    keyQueues.finish(byIndex[2]!);
    await commit([first]);
    expect(redelivered(broker, messages)).toEqual([5, 6]);
  });

  test('H2: however little metadata the broker allows, the commit succeeds and covers no unfinished record', async () => {
    for (let metadataMax = 0; metadataMax <= 120; metadataMax += 3) {
      for (const count of [4, 9, 14, 30]) {
        const { first, broker, errors, commit } = setUp();
        const { keyQueues, messages, byIndex } = read(first, count);
        keyQueues.finish(byIndex[1]!);
        broker.metadataMax = metadataMax;
        expect([await commit([first]), errors.size]).toEqual(['none', 0]);
        const unfinished = messages.map(({ offset }) => Number(offset)).filter((offset) => offset !== 6);
        expect(redelivered(broker, messages).filter((offset) => offset !== 6)).toEqual(unfinished);
      }
    }
  });

  test('a broker’s limit causes one warning, and later commits respect it at the first try', async () => {
    const { first, second, broker, reports, commit } = setUp();
    const { keyQueues, messages, byIndex } = read(first, 100);
    read(second, 100);
    broker.metadataMax = 200;
    await commit();
    expect(reports.filter((each) => typeof each === 'string')).toEqual(['SENDONCE_METADATA_LIMIT']);
    broker.commits = [];
    keyQueues.finish(byIndex[1]!);
    await commit();
    expect(broker.commits).toEqual(['0:5']);
    expect(redelivered(broker, messages)).not.toContain(6);
  });

  test('the first refusal for its length warns, even if the next try succeeds', async () => {
    const { first, broker, reports, commit } = setUp();
    read(first, 100);
    await commit([first]);
    broker.metadataMax = metadataAt(broker).length - 1;
    first.commits.renew();
    expect([await commit([first]), broker.commits.length]).toEqual(['none', 3]);
    expect(reports).toContain('SENDONCE_METADATA_LIMIT');
  });

  test('a refusal for another reason does not shorten the metadata', async () => {
    const { first, broker, reports, commit } = setUp();
    read(first, 100);
    broker.response = [[0, 'COORDINATOR_LOAD_IN_PROGRESS']];
    expect(await commit([first])).toBe('retry');
    broker.response = null;
    await commit([first]);
    expect(heldKeysIn(metadataAt(broker), 5)?.keys).toHaveLength(100);
    expect(reports).toMatchObject([{ code: 'COMMIT', retriable: true }]);
  });
});

test('a commit whose metadata cannot be made short enough is refused and reported', async () => {
  const { first, broker, errors, commit } = setUp();
  first.commits.initialCount = 3;
  broker.metadataMax = 5;
  expect([await commit([first]), errors.has('committing'), broker.stored.size]).toEqual(['refused', true, 0]);
});
