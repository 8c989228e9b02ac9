import { expect, it } from 'vitest';
import { SetUpDelay } from './set-up-delay.ts';

function after(...agesMs: number[]): SetUpDelay {
  const delay = new SetUpDelay();
  for (const ageMs of agesMs) delay.noteLateStatement(ageMs);
  return delay;
}

it('no transaction waits before a listener has been late, even if fake timers have set the clock back', () => {
  expect([0, -5_000].map((ageMs) => after().remainingMs(ageMs))).toEqual([0, 0]);
});

it('a transaction waits until its connection is twice as old as the slowest set-up took', () => {
  expect([0, 30, 100, 500].map((ageMs) => after(50, 20).remainingMs(ageMs))).toEqual([100, 70, 0, 0]);
});

it('a statement on an old connection starts no delay, and does not prevent a later one', () => {
  expect([after(60_000).remainingMs(0), after(60_000, 50).remainingMs(0)]).toEqual([0, 100]);
});

it.each([1, 30, 333, 1_000])('statements that always arrive %d ms after the wait cost under 4 s in all', (lateMs) => {
  const delay = new SetUpDelay();
  let totalMs = 0;
  for (let connection = 0; connection < 1_000; connection++) {
    totalMs += delay.remainingMs(0);
    delay.noteLateStatement(delay.remainingMs(0) + lateMs);
  }
  expect(totalMs).toBeLessThan(4_000);
});
