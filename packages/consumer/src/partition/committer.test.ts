import { describe, expect, test } from 'vitest';
import { StubPartition, setUp } from '../testkit/stub-committer.testkit.ts';
import type { CommitState } from './commit-state.ts';
import type { Reading } from './reading.ts';

describe('a partition’s commit state', () => {
  test('H2: no commit is due without a position, or for a partition that is gone', () => {
    const partition = new StubPartition();
    const { commits, handling } = partition;
    expect([commits.committedOffset, commits.isDirty]).toEqual([-1, true]);
    commits.committed(3);
    handling.handledTo = -1;
    expect(commits.isDirty).toBe(false);
    handling.handledTo = 0;
    expect(commits.isDirty).toBe(true);
    partition.state = 'gone';
    expect(commits.isDirty).toBe(false);
  });

  test.each([
    ['has not run yet', () => {}, true],
    ['uses transactions', (commits: CommitState) => commits.useTransactions(), true],
    ['uses none', (commits: CommitState) => commits.noteDelivered(), false],
  ])('whether messages wait for a commit in flight, if the handler %s', (_, prepare, waits) => {
    const partition = new StubPartition();
    const { commits } = partition;
    prepare(commits);
    expect(commits.defersMessages).toBe(false);
    commits.begin();
    expect(commits.defersMessages).toBe(waits);
    commits.end();
    expect([commits.defersMessages, partition.wakeUps]).toEqual([false, waits ? 1 : 0]);
  });

  test('nothing is committed beside a handler that has used transactions', () => {
    const { commits, handling } = new StubPartition();
    handling.isBusy = true;
    expect(commits.isDirty).toBe(true);
    commits.useTransactions();
    commits.noteDelivered();
    expect(commits.isDirty).toBe(false);
  });

  test.each([undefined, true])('a revocation waits for a renewal only on request (%s)', (evenIfRevoked) => {
    const partition = new StubPartition();
    const { commits } = partition;
    commits.committed(5);
    commits.renew(evenIfRevoked);
    expect(commits.isDirty).toBe(true);
    partition.isActive = false;
    expect(commits.isDirty).toBe(evenIfRevoked === true);
  });

  test('a new reading is committed even at the same offset, and the initial count is kept', () => {
    const { commits } = new StubPartition();
    const reading = {} as Reading;
    commits.committed(5);
    commits.initialCount = 3;
    commits.beginReading(reading);
    expect(commits).toMatchObject({ isDirty: true, committedOffset: -1, reading, initialCount: 3 });
  });
});

describe.each([false, true])('a commit (in a transaction: %s)', (inTransactions) => {
  test('waits for the one in flight, and then has the latest offset', async () => {
    const { first, broker, start, commit, advance } = setUp({ inTransactions });
    void start([first]);
    await advance(5);
    expect(first.commits.defersMessages).toBe(true);
    first.handling.handledTo = 6;
    await commit();
    expect([broker.startedAtMs, first.commits.defersMessages]).toEqual([[0, 10], false]);
    expect(broker.commits).toEqual(inTransactions ? ['0:6', '1:5'] : ['0:5', '0:6', '1:5']);
  });

  test('is not sent outside the group', async () => {
    const { member, broker, commit } = setUp({ inTransactions });
    member.generation = -1;
    expect([await commit(), broker.startedAtMs]).toEqual(['lost', []]);
    member.generation = 0;
    expect([await commit(), broker.commits]).toEqual(['none', ['0:5', '1:5']]);
  });

  test('is not sent for a deleted topic', async () => {
    const { broker, commit } = setUp({ inTransactions });
    broker.isTopicMissing = true;
    expect([await commit(), broker.commits]).toEqual(['none', []]);
  });

  test('that fails is repeated every 100 ms, and reported until it succeeds', async () => {
    const { committer, first, broker, errors, advance } = setUp({ inTransactions });
    broker.failure = new Error('timed out');
    committer.schedule();
    await advance(150);
    expect([first.commits.committedOffset, errors.get('committing')]).toEqual([-1, 10_000]);
    broker.failure = null;
    await advance(5_000);
    expect([first.commits.committedOffset, errors.size, broker.startedAtMs]).toEqual([5, 0, [0, 110, 220]]);
  });

  test('renews an offset during a revocation only for a handler that is stuck in transactions', async () => {
    const { first, second, broker, commit, advance } = setUp({ inTransactions });
    await commit();
    first.handling.isBusy = true;
    for (const each of [first, second]) each.isActive = false;
    await advance(50_000);
    expect(broker.commits.slice(2)).toEqual(inTransactions ? ['0:5'] : []);
  });

  test('renews an offset that has not changed for 20 seconds, until the consumer is closed', async () => {
    const { first, broker, commit, advance, close } = setUp({ inTransactions });
    await commit();
    await advance(30_000);
    first.handling.handledTo = 6;
    await commit();
    await advance(20_000);
    close();
    await advance(100_000);
    expect(broker.commits).toEqual(['0:5', '1:5', '0:6', '1:5']);
  });
});

describe('a plain commit', () => {
  test('is never sent with an interval of null', async () => {
    const { committer, broker, commit, advance } = setUp({ intervalMs: null });
    committer.schedule();
    await advance(60_000);
    expect([await commit(), broker.commits]).toEqual(['none', []]);
  });

  test('follows the previous one after the interval, or at once on close', async () => {
    const { committer, first, broker, advance, close } = setUp({ intervalMs: 1_000 });
    for (const pauseMs of [500, 1_000, 0]) {
      first.handling.handledTo++;
      committer.schedule();
      await advance(pauseMs);
    }
    close();
    await advance(100);
    expect(broker.startedAtMs).toEqual([0, 1_010, 1_500]);
  });

  test.each([
    [1_000, 10],
    [4, 4],
  ])('of the start offsets, with a limit of %i ms, holds its caller for %i ms', async (maxMs, waitMs) => {
    const { committer, broker, advance } = setUp();
    let hasReturned = false;
    void committer.commitStarts(maxMs).then(() => {
      hasReturned = true;
    });
    await advance(waitMs - 1);
    expect(hasReturned).toBe(false);
    await advance(2);
    expect([hasReturned, broker.commits]).toEqual([true, ['0:5', '1:5']]);
  });

  test.each([
    [0, 10],
    [1_000, 1_010],
  ])('is followed by one for the records handled meanwhile (interval: %i ms)', async (intervalMs, nextMs) => {
    const { committer, first, broker, advance } = setUp({ intervalMs });
    committer.schedule();
    await advance(5);
    first.handling.handledTo = 6;
    await advance(5_000);
    expect([broker.commits, broker.startedAtMs]).toEqual([
      ['0:5', '1:5', '0:6'],
      [0, nextMs],
    ]);
  });

  test('first confirms the topic of a partition that has something to commit', async () => {
    const { first, second, commit } = setUp();
    second.commits.committed(5);
    second.isConfirmed = false;
    await commit();
    expect(second.isConfirmed).toBe(false);
    second.handling.handledTo++;
    await commit();
    expect([second.isConfirmed, first.commits.isDirty]).toEqual([true, false]);
  });

  test.each([
    ['UNKNOWN_TOPIC_ID', 'retry'],
    ['NOT_COORDINATOR', 'rediscover'],
    ['UNKNOWN_MEMBER_ID', 'lost'],
  ] as const)('counts only for the partitions that it succeeded for (%s)', async (error, action) => {
    const { first, second, broker, errors, commit } = setUp();
    broker.response = [
      [7, 'NONE'],
      [0, error],
      [0, 'NONE'],
      [1, 'NONE'],
    ];
    expect(await commit()).toBe(action);
    expect([first.commits.isDirty, second.commits.isDirty, errors.has('committing')]).toEqual([true, false, true]);
  });

  test.each([
    [undefined, 9],
    ['id', 10],
  ])('uses topic IDs only if they are known (%s)', async (topicId, maxVersion) => {
    const { first, broker, commit } = setUp();
    const other = new StubPartition(0, 'refunds');
    first.topicId = topicId;
    other.topicId = topicId && `other ${topicId}`;
    await commit([first, other]);
    expect([broker.maxVersion, first.commits.committedOffset, other.commits.committedOffset]).toEqual([
      maxVersion,
      5,
      5,
    ]);
  });

  test.each([{ state: 'joining' }, { generation: 2 }])(
    'that is refused during a rebalance neither loses the partitions nor counts as an error (%o)',
    async (change) => {
      const { member, broker, errors, start, advance } = setUp();
      broker.response = [[0, 'ILLEGAL_GENERATION']];
      const action = start();
      Object.assign(member, change);
      await advance(20);
      expect(await action).toBe('rejoin');
      expect(errors.size).toBe(0);
    },
  );

  test.each([
    ['STALE_MEMBER_EPOCH', { generation: 2 }, 'retry'],
    ['REBALANCE_IN_PROGRESS', { state: 'syncing' }, 'rejoin'],
  ] as const)('that a rebalance has overtaken does not count as an error (%s)', async (error, change, expected) => {
    const { member, broker, errors, start, advance } = setUp();
    broker.response = [[0, error]];
    const action = start();
    Object.assign(member, change);
    await advance(20);
    expect([await action, errors.size]).toEqual([expected, 0]);
  });

  test.each([
    ['ILLEGAL_GENERATION', 'lost'],
    ['STALE_MEMBER_EPOCH', 'retry'],
  ] as const)('that is refused with %s outside a rebalance counts as an error', async (error, expected) => {
    const { broker, errors, commit } = setUp();
    broker.response = [[0, error]];
    expect(await commit()).toBe(expected);
    expect([...errors.keys()]).toEqual(['committing']);
  });

  test('that succeeds during a rebalance does not ask for a rejoin', async () => {
    const { member, commit } = setUp();
    member.state = 'joining';
    expect(await commit()).toBe('none');
  });

  test('does not count for a reading that began while it was in flight', async () => {
    const { first, second, start, advance } = setUp();
    void start();
    first.commits.beginReading({} as Reading);
    await advance(20);
    expect([first.commits.isDirty, second.commits.isDirty]).toEqual([true, false]);
  });

  test('that failed is reported until no assigned partition needs a commit', async () => {
    const { first, second, broker, errors, commit } = setUp();
    broker.failure = new Error('timed out');
    expect(await commit()).toBe('retry');
    first.state = 'gone';
    await commit([first]);
    expect(errors.has('committing')).toBe(true);
    second.state = 'gone';
    await commit([first]);
    expect(errors.has('committing')).toBe(false);
  });

  test('without a response has offsets of transactions repeated every second, until a later generation commits', async () => {
    const { committer, first, member, broker, commit, advance } = setUp();
    first.commits.useTransactions();
    broker.failure = new Error('timed out');
    await commit();
    broker.failure = null;
    await commit();
    broker.commits = [];
    committer.schedule();
    await advance(1_500);
    expect(broker.commits).toEqual(['0:5', '0:5']);
    member.generation++;
    broker.response = [[0, 'REBALANCE_IN_PROGRESS']];
    await advance(1_000);
    broker.response = null;
    await advance(10_000);
    expect(broker.commits).toHaveLength(4);
  });
});

describe('a commit in a transaction', () => {
  const failure = (fields: object): Error => Object.assign(new Error('failed'), fields);

  test('has the member’s identity, by which the coordinator fences it', async () => {
    const { first, broker, commit } = setUp({ inTransactions: true });
    await commit([first]);
    expect(broker.consumed).toMatchObject({
      group: { groupId: 'ledger', memberId: 'm', generationId: 1 },
      messages: [{ topic: 'payments', partition: 0, offset: 4n, leaderEpoch: 2, timestamp: -1, value: null }],
    });
  });

  test('leaves out a partition that was revoked while it waited for the producer', async () => {
    const { first, broker, start, advance } = setUp({ inTransactions: true });
    void start();
    first.state = 'gone';
    await advance(20);
    expect(broker.commits).toEqual(['1:5']);
  });

  test('commits nothing if the member left the group while it waited', async () => {
    const { member, broker, start, advance } = setUp({ inTransactions: true });
    const action = start();
    member.generation = -1;
    await advance(20);
    expect([await action, broker.commits]).toEqual(['lost', []]);
  });

  test.each([
    ['unknown', -1],
    ['aborted', 3],
  ])('whose outcome is %s leaves the committed offset at %i', async (outcome, committedOffset) => {
    const { first, broker, commit } = setUp({ inTransactions: true });
    first.commits.committed(3);
    broker.failure = failure({ outcome });
    expect([await commit(), first.commits.committedOffset]).toEqual(['retry', committedOffset]);
  });

  test.each(['PRODUCER_CLOSED', 'PRODUCER_FENCED'])(
    'reports %s at once, also for a partition that waits for its first commit',
    async (code) => {
      const { second, broker, errors, commit } = setUp({ inTransactions: true });
      second.commits.committed(0);
      broker.failure = failure({ code });
      expect(await commit()).toBe('refused');
      expect(Object.fromEntries(errors)).toEqual({ committing: 0, 'partition payments-0': 0 });
    },
  );

  test('that succeeds ends the error of a partition that waited for it, but no later one of its handler', async () => {
    const { first, broker, errors, commit } = setUp({ inTransactions: true });
    broker.failure = failure({});
    await commit([first]);
    expect([...errors.keys()]).toEqual(['committing', 'partition payments-0']);
    broker.failure = null;
    await commit([first]);
    expect(errors.size).toBe(0);
    errors.set('partition payments-0', 0);
    first.handling.handledTo++;
    await commit([first]);
    expect(errors.size).toBe(1);
  });

  test.each([{ hasWork: false }, { isActive: false }])(
    'that fails is no error of a partition that does not wait for it (%o)',
    async (change) => {
      const { first, broker, errors, commit } = setUp({ inTransactions: true });
      Object.assign(first, change);
      broker.failure = failure({});
      await commit([first]);
      expect([...errors.keys()]).toEqual(['committing']);
    },
  );

  test('that succeeds does not end the error of a partition’s handler', async () => {
    const { errors, commit } = setUp({ inTransactions: true });
    errors.set('partition payments-0', 0);
    await commit();
    expect(errors.size).toBe(1);
  });
});
