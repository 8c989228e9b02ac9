import { expect, test } from 'vitest';
import { PartitionProgress } from './partition-progress.ts';
import type { PartitionFacts } from './standstill.ts';

/** A paused partition whose end offset is `end`, or was not confirmed again if that is `null`. */
function pausedPartition() {
  const progress = new PartitionProgress(0, 0);
  return (nowMs: number, position: number, end: number | null) => {
    if (end !== null) progress.noteEnds({ highWatermark: end, endOffset: end }, nowMs);
    const facts = { state: 'running', isPaused: true, position, ...progress.lagAt(position, nowMs) };
    return progress.sample(facts as PartitionFacts, nowMs);
  };
}

test.each([
  [45, { sinceMs: 0 }],
  [32, { sinceMs: 0 }],
  [50, null],
])('H1: losing position 45 and finding %i is progress only if that is further', (found, standstill) => {
  const sample = pausedPartition();
  sample(0, 45, 100);
  sample(10_000, -1, null);
  expect(sample(30_000, found, 100)).toEqual(standstill && expect.objectContaining(standstill));
});

test('H1: going back to the committed offset after a new assignment is no progress', () => {
  const progress = new PartitionProgress(0, 0);
  const sample = (nowMs: number, position: number) =>
    progress.sample({ state: 'running', isPaused: true, position, lag: 50 } as PartitionFacts, nowMs);
  sample(0, 45);
  progress.noteAssigned();
  expect(sample(10_000, 44)).toMatchObject({ sinceMs: 0 });
});

test('H1: a seek back is progress', () => {
  const sample = pausedPartition();
  sample(0, 45, 100);
  expect(sample(10_000, 32, 100)).toBeNull();
});

test.each([true, false])(
  'H1: records found after the end offset has expired count from its last confirmation (sampled meanwhile: %s)',
  (isSampled) => {
    const sample = pausedPartition();
    expect(sample(1_000, 0, 0)).toBeNull();
    if (isSampled) sample(22_000, 0, null);
    expect(sample(24_000, 0, 19)).toMatchObject({ cause: 'paused', sinceMs: 1_000 });
  },
);

test('H1: records that arrive while the end offset is known count from their arrival', () => {
  const sample = pausedPartition();
  sample(1_000, 0, 0);
  expect(sample(15_000, 0, 19)).toBeNull();
  expect(sample(20_000, 0, 19)).toMatchObject({ sinceMs: 15_000 });
});

test.each([
  ['behind an open transaction', { highWatermark: 3, endOffset: 0 }, {}, 'open-transaction'],
  [
    'behind an open transaction, and not fetched',
    { highWatermark: 3, endOffset: 0 },
    { overdueBroker: 1 },
    'no-response',
  ],
  ['with readable records', { highWatermark: 3, endOffset: 2 }, {}, 'unknown'],
  ['idle', { highWatermark: 0, endOffset: 0 }, {}, 'unknown'],
])('H1: the cause after the end offsets expire, for a partition that was %s', (_, ends, fetch, cause) => {
  const progress = new PartitionProgress(0, 0);
  progress.noteEnds(ends, 0);
  const sample = (nowMs: number) => {
    const facts = { state: 'running', position: 0, overdueBroker: null, ...fetch, ...progress.lagAt(0, nowMs) };
    return progress.sample(facts as PartitionFacts, nowMs);
  };
  sample(0);
  expect(sample(40_000)).toMatchObject({ cause });
});

test('H1: a partition whose position is being looked up again is not caught up', () => {
  const progress = new PartitionProgress(0, 0);
  progress.noteEnds({ highWatermark: 3, endOffset: 3 }, 0);
  const facts = { state: 'starting', position: 6, ...progress.lagAt(6, 0) } as PartitionFacts;
  progress.sample(facts, 0);
  expect(progress.sample(facts, 5_000)).toMatchObject({ cause: 'starting' });
});
