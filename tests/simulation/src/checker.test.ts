import { describe, expect, test } from 'vitest';
import { checkEvidence } from './checker.ts';
import type { Evidence, FormerIncarnation, PartitionEvidence } from './evidence.ts';
import type { LedgerEntry, Outcome, Session } from './ledger.ts';
import type { LoggedBatch } from './log-reader.ts';

const session: Session = {
  id: 0,
  idempotence: true,
  settleWithinMs: 1000,
  frozenUntilMs: 0,
  crashed: false,
  recreations: new Map(),
  suspected: new Set(),
};

function entry(id: number, outcome: Outcome | null, over: Partial<LedgerEntry> = {}): LedgerEntry {
  return {
    id,
    session: 0,
    topic: 't',
    value: `${id}|abc`,
    sentAtMs: 0,
    settledAtMs: 10,
    settles: outcome === null ? 0 : 1,
    outcome,
    ...over,
  };
}

const acknowledged = (offset: number): Outcome => ({ kind: 'acknowledged', partition: 0, offset });
const failed = (deliveryStatus: 'not-stored' | 'unknown'): Outcome => ({
  kind: 'failed',
  deliveryStatus,
  code: 'TEST',
});

function batch(baseOffset: number, baseSequence: number, ids: readonly number[]): LoggedBatch {
  return {
    baseOffset,
    lastOffset: baseOffset + ids.length - 1,
    leaderEpoch: 0,
    producerId: 7n,
    producerEpoch: 0,
    baseSequence,
    recordCount: ids.length,
    maxTimestampMs: 0,
    values: ids.map((id) => `${id}|abc`),
  };
}

function evidence(
  entries: readonly LedgerEntry[],
  batches: readonly LoggedBatch[],
  over: {
    readonly session?: Partial<Session>;
    readonly mode?: Evidence['mode'];
    readonly partition?: Partial<PartitionEvidence>;
    readonly formerIncarnations?: readonly FormerIncarnation[];
    readonly topicIds?: boolean;
  } = {},
): Evidence {
  const producerState = batches.map((logged) => ({
    baseSequence: logged.baseSequence,
    lastSequence: logged.baseSequence + logged.recordCount - 1,
    baseOffset: logged.baseOffset,
    lastOffset: logged.lastOffset,
  }));
  const replica = {
    brokerId: 1,
    isLeader: true,
    inSync: true,
    logStartOffset: 0,
    batches,
    producerState: batches.length === 0 ? [] : [{ producerId: 7n, epoch: 0, batches: producerState.slice(-5) }],
  };
  return {
    mode: over.mode ?? 'clean',
    entries,
    sessions: [{ ...session, ...over.session }],
    partitions: [
      {
        topic: 't',
        partition: 0,
        incarnation: 1,
        createdAtMs: 0,
        batches,
        replicas: [replica],
        forgotten: new Set(),
        reportedLost: 0,
        ...over.partition,
      },
    ],
    formerIncarnations: over.formerIncarnations ?? [],
    topicIds: over.topicIds ?? true,
    observed: [],
  };
}

const properties = (given: Evidence): string[] => [...new Set(checkEvidence(given).map(({ property }) => property))];

describe('the checker', () => {
  const good = [
    entry(0, acknowledged(0)),
    entry(1, acknowledged(1)),
    entry(2, failed('not-stored')),
    entry(3, failed('unknown')),
  ];

  test('finds nothing where every guarantee held', () => {
    expect(properties(evidence(good, [batch(0, 0, [0, 1])]))).toEqual([]);
    expect(properties(evidence(good, [batch(0, 0, [0, 1]), batch(2, 2, [3])]))).toEqual([]);
  });

  test('finds a record that was acknowledged and is gone', () => {
    expect(properties(evidence(good, [batch(0, 0, [0])]))).toEqual(['acknowledged means stored']);
  });

  test('finds a record that is stored twice', () => {
    expect(properties(evidence(good, [batch(0, 0, [0, 1]), batch(2, 2, [1])]))).toEqual(['nothing is stored twice']);
    const twice = evidence(good, [batch(0, 0, [0, 1]), batch(2, 2, [3]), batch(3, 3, [3])]);
    expect(properties(twice)).toEqual(['nothing is stored twice']);
  });

  test('finds a record that is stored although it failed as not stored', () => {
    const lied = evidence(good, [batch(0, 0, [0, 1]), batch(2, 2, [2])]);
    expect(properties(lied)).toEqual(['failed as not stored means absent']);
  });

  test('finds an offset that is not the one of the response, and order that is not the order of the calls', () => {
    const found = properties(evidence(good, [batch(0, 0, [1, 0])]));
    expect(found).toContain('acknowledged means stored at the offset of the response');
    expect(found).toContain('acknowledged records are stored in send order');
  });

  test('finds sends that settle never, twice or too late', () => {
    const settled = 'every send settles exactly once';
    expect(properties(evidence([entry(0, null)], []))).toEqual([settled]);
    expect(properties(evidence([entry(0, failed('unknown'), { settles: 2 })], []))).toEqual([settled]);
    const late = evidence([entry(0, failed('unknown'), { settledAtMs: 1001 })], []);
    expect(properties(late)).toEqual(['every send settles within its time']);
    expect(properties(evidence([entry(0, null)], [], { session: { crashed: true } }))).toEqual([]);
  });

  test('finds records that were never sent, and offsets with a gap', () => {
    expect(properties(evidence([], [batch(0, 0, [9])]))).toEqual(['nothing is stored that was not sent']);
    const gap = evidence([entry(0, acknowledged(0)), entry(1, acknowledged(2))], [batch(0, 0, [0]), batch(2, 1, [1])]);
    expect(properties(gap)).toEqual(['offsets have neither gap nor overlap']);
  });

  test('finds producer state that differs from the log', () => {
    const right = evidence(good, [batch(0, 0, [0, 1])]).partitions[0]!.replicas[0]!;
    const known = right.producerState[0]!;
    for (const producerState of [
      [],
      [{ ...known, epoch: 1 }],
      [{ ...known, batches: [{ ...known.batches[0]!, lastSequence: 5 }] }],
      [known, { ...known, producerId: 8n }],
    ]) {
      const wrong = evidence(good, [batch(0, 0, [0, 1])], { partition: { replicas: [{ ...right, producerState }] } });
      expect(properties(wrong)).toEqual(['the producer state equals one rebuilt from the log']);
    }
  });

  test('finds in-sync replicas that differ, and a partition without a leader', () => {
    const leader = evidence(good, [batch(0, 0, [0, 1])]).partitions[0]!.replicas[0]!;
    const follower = { ...leader, brokerId: 2, isLeader: false, batches: [], producerState: [] };
    const apart = evidence(good, [batch(0, 0, [0, 1])], { partition: { replicas: [leader, follower] } });
    expect(properties(apart)).toEqual(['in-sync replicas hold the same']);
    const nobody = evidence(good, [batch(0, 0, [0, 1])], { partition: { replicas: [{ ...leader, isLeader: false }] } });
    expect(properties(nobody)).toEqual(['every partition has a leader once the faults are over']);
  });

  test('lets an unclean election lose records that the cluster reported, and no others', () => {
    const reported = evidence(good, [batch(0, 0, [0])], { mode: 'unclean', partition: { reportedLost: 1 } });
    expect(properties(reported)).toEqual([]);
    const silent = evidence(good, [batch(0, 0, [0])], { mode: 'unclean' });
    expect(properties(silent)).toEqual(['what an unclean election lost is reported']);
  });

  test('lets no unclean election bring back a record that was not stored', () => {
    const log = [batch(0, 0, [0, 1, 2])];
    expect(properties(evidence(good, log, { mode: 'unclean' }))).toEqual(['failed as not stored means absent']);
  });
});

describe('the checker, of a topic that was deleted and recreated', () => {
  const learnedOf = (incarnation: number, nextEntryId: number): Partial<Session> => ({
    recreations: new Map([['t', [{ incarnation, nextEntryId }]]]),
  });
  const recreated = learnedOf(2, 1);
  const made = { incarnation: 2, createdAtMs: 200 };
  const former = (batches: readonly LoggedBatch[]): FormerIncarnation => ({
    topic: 't',
    partition: 0,
    incarnation: 1,
    createdAtMs: 0,
    deletedAtMs: 100,
    batches,
  });
  const before = entry(0, acknowledged(0));
  const after = entry(1, acknowledged(0), { sentAtMs: 300, settledAtMs: 310 });

  test('finds what was acknowledged in the log that is gone, or in the one that is there, and misses it where neither had it', () => {
    const incarnations = (log: readonly LoggedBatch[]) =>
      evidence([before, after], [batch(0, 0, [1])], {
        session: recreated,
        partition: made,
        formerIncarnations: [former(log)],
      });
    expect(properties(incarnations([batch(0, 0, [0])]))).toEqual([]);
    expect(properties(incarnations([]))).toEqual(['acknowledged means stored']);
  });

  test('lets a record be stored once in each when no response came from the first, and finds one that was sent again although it had', () => {
    const unacknowledged = entry(0, acknowledged(0), { settledAtMs: 310 });
    const both = (entries: readonly LedgerEntry[]) =>
      evidence(entries, [batch(0, 0, [0])], {
        session: recreated,
        partition: made,
        formerIncarnations: [former([batch(0, 0, [0])])],
      });
    expect(properties(both([unacknowledged]))).toEqual([]);
    expect(properties(both([before]))).toEqual(['what was acknowledged is not sent to the recreated topic']);
  });

  test('finds order that is not the order of the calls in either log', () => {
    const entries = [entry(0, acknowledged(1)), entry(1, acknowledged(0))];
    const swapped = [batch(0, 0, [1]), batch(1, 1, [0])];
    expect(properties(evidence(entries, [], { partition: made, formerIncarnations: [former(swapped)] }))).toEqual([
      'acknowledged records are stored in send order',
    ]);
  });

  test('finds a producer that continued without reporting it', () => {
    const silent = evidence([before, after], [batch(0, 0, [1])], {
      partition: made,
      formerIncarnations: [former([batch(0, 0, [0])])],
    });
    expect(properties(silent)).toEqual(['a producer that continues in a recreated topic says so']);
  });

  test('finds a record in the log that is gone although it failed as not stored, where the producer could know', () => {
    const lied = (topicIds: boolean) =>
      evidence([entry(0, failed('not-stored'), { settledAtMs: 300 })], [], {
        topicIds,
        partition: made,
        formerIncarnations: [former([batch(0, 0, [0])])],
      });
    expect(properties(lied(true))).toEqual(['failed as not stored means absent']);
    expect(properties(lied(false))).toEqual([]);
  });

  test('by name: what was sent before the producer learned of it may be out of order, and what was sent after may not', () => {
    // All of it in one instant: what was sent before is known by the order of the calls.
    const swapped = (learned: Partial<Session>) =>
      evidence([entry(0, acknowledged(1)), entry(1, acknowledged(0))], [batch(0, 0, [1]), batch(1, 1, [0])], {
        mode: 'by-name',
        topicIds: false,
        session: learned,
        partition: made,
      });
    expect(properties(swapped(learnedOf(2, 2)))).toEqual([]);
    expect(properties(swapped(learnedOf(2, 0)))).toEqual(['acknowledged records are stored in send order']);
  });

  test('by name: learning of one incarnation says nothing of the next, which was created while the response was in flight', () => {
    const twice = (incarnation: number) =>
      evidence([entry(0, acknowledged(0))], [batch(0, 0, [0]), batch(1, 1, [0])], {
        mode: 'by-name',
        topicIds: false,
        session: learnedOf(incarnation, 0),
        partition: { incarnation: 3, createdAtMs: 200 },
      });
    expect(properties(twice(2))).toEqual([]);
    expect(properties(twice(3))).toEqual(['nothing is stored twice']);
  });

  test('by name: only what was acknowledged without an offset may be gone', () => {
    const gone = (offset: number) =>
      evidence([entry(0, acknowledged(offset))], [], { mode: 'by-name', topicIds: false, partition: made });
    expect(properties(gone(-1))).toEqual([]);
    expect(properties(gone(0))).toEqual(['acknowledged means stored']);
  });
});
