import { expect, test } from 'vitest';
import { platformRuntime } from '../runtime/runtime.ts';
import { withoutPauses } from './without-pauses.ts';

function start() {
  let nowMs = 0;
  const timers = new Set<{ readonly atMs: number; readonly callback: () => void }>();
  const clock = withoutPauses({
    ...platformRuntime,
    monotonicMs: () => nowMs,
    schedule: (delayMs, callback) => {
      const timer = { atMs: nowMs + delayMs, callback };
      timers.add(timer);
      return timer;
    },
    cancel: (timer) => void timers.delete(timer as never),
  });
  /** Runs all timers, and returns the time. */
  const run = (): number => {
    while (timers.size > 0) {
      const next = [...timers].reduce((one, other) => (other.atMs < one.atMs ? other : one));
      timers.delete(next);
      nowMs = Math.max(nowMs, next.atMs);
      next.callback();
    }
    return nowMs;
  };
  const pause = (ms: number): void => {
    nowMs += ms;
  };
  return { clock, run, pause, timers };
}

test.each([
  [0, 5_000],
  [4_900, 9_400],
  [600_000, 604_500],
])('after a pause of %i ms, a timer of 5 s runs at %i ms', (pauseMs, expectedMs) => {
  const { clock, run, pause } = start();
  const ranAtMs: number[] = [];
  clock.schedule(5_000, () => ranAtMs.push(clock.monotonicMs()));
  pause(pauseMs);
  expect(clock.monotonicMs()).toBeLessThanOrEqual(500);
  expect(run()).toBe(expectedMs);
  expect(ranAtMs).toEqual([5_000]);
});

test('a timer may be cancelled twice, and the last one leaves nothing that keeps the process alive', () => {
  const { clock, timers } = start();
  const [first, second] = [clock.schedule(5_000, () => {}), clock.schedule(5_000, () => {})];
  clock.cancel(first);
  clock.cancel(first);
  expect(timers.size).toBe(2);
  clock.cancel(second);
  expect(timers.size).toBe(0);
});

test('a timer that is cancelled too late to stop its callback does not end the watch for pauses', () => {
  const { clock, run, pause, timers } = start();
  const cancelled = clock.schedule(5_000, () => {});
  const [due] = timers;
  clock.cancel(cancelled);
  due!.callback();
  run();
  const startedMs = clock.monotonicMs();
  clock.schedule(5_000, () => {});
  pause(60_000);
  expect(clock.monotonicMs() - startedMs).toBe(500);
});
