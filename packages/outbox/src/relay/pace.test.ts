import { expect, it } from 'vitest';
import { Pace } from './pace.ts';

it.each([
  { isPrepared: true, pollIntervalMs: undefined, pauseMs: 100 },
  { isPrepared: false, pollIntervalMs: undefined, pauseMs: 265 },
  { isPrepared: true, pollIntervalMs: 700, pauseMs: 700 },
])('an idle relay pauses for longer if its polls cost more: %j', ({ isPrepared, pollIntervalMs, pauseMs }) => {
  const pace = new Pace(pollIntervalMs);
  pace.noteRead(1, isPrepared, 0);
  pace.noteRead(0, isPrepared, 2_000);
  expect(pace.pauseMs(2_000)).toBe(pauseMs);
});

it('after ten seconds without a row, a relay pauses for longer, until the next commit or row', () => {
  const pace = new Pace(undefined);
  pace.noteRead(1, true, 0);
  pace.noteRead(0, true, 9_000);
  expect([9_999, 10_000, 86_400_000].map((nowMs) => pace.pauseMs(nowMs))).toEqual([100, 265, 265]);
  expect(pace.noteCommit(20_000), 'a commit of this process ends the pause').toBe(true);
  pace.noteRead(1, true, 40_000);
  expect(pace.pauseMs(45_000)).toBe(100);
});

/** Commits and reads at this rate for three seconds, and returns the share of the last second's commits that end a pause. */
function shareOfWakes(pace: Pace, perSecond: number): number {
  const wakes = Array.from({ length: 3 * perSecond }, (_, index) => {
    const nowMs = (1_000 * index) / perSecond;
    const isWoken = pace.noteCommit(nowMs);
    pace.noteRead(1, true, nowMs);
    return isWoken;
  });
  return wakes.slice(-perSecond).filter(Boolean).length / perSecond;
}

it.each([
  { perSecond: 1, pollIntervalMs: undefined, share: 1 },
  { perSecond: 40, pollIntervalMs: undefined, share: 1 },
  { perSecond: 100, pollIntervalMs: undefined, share: 0 },
  { perSecond: 1, pollIntervalMs: 1_000, share: 0 },
])('a commit ends the pause, except under load or with pollIntervalMs: %j', ({ perSecond, pollIntervalMs, share }) => {
  expect(shareOfWakes(new Pace(pollIntervalMs), perSecond)).toBe(share);
});
