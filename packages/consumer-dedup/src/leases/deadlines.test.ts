import { AsyncLocalStorage } from 'node:async_hooks';
import * as fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import { Deadlines } from './deadlines.ts';

afterEach(() => void vi.useRealTimers());

test('each callback that is not removed runs once and on time, with one timer for all', () => {
  const step = fc.record({ afterMs: fc.nat(40), delayMs: fc.nat(100), removes: fc.option(fc.nat(30)) });
  const property = fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
    vi.useFakeTimers();
    const deadlines = new Deadlines({ keepsAlive: true });
    const added: { dueMs: number; remove: () => void; ranAtMs: number[]; isRemoved: boolean }[] = [];
    for (const { afterMs, delayMs, removes } of steps) {
      vi.advanceTimersByTime(afterMs);
      const ranAtMs: number[] = [];
      const dueMs = performance.now() + delayMs;
      const remove = deadlines.add(dueMs, () => ranAtMs.push(performance.now()));
      added.push({ dueMs, remove, ranAtMs, isRemoved: false });
      const removed = added[removes ?? -1];
      if (removed?.ranAtMs.length === 0) removed.isRemoved = true;
      removed?.remove();
      // The second is the immediate that follows a timer.
      expect(vi.getTimerCount()).toBeLessThanOrEqual(2);
    }
    vi.runAllTimers();
    for (const { dueMs, ranAtMs, isRemoved } of added) {
      expect(ranAtMs).toHaveLength(isRemoved ? 0 : 1);
      for (const atMs of ranAtMs) expect(atMs - dueMs).toSatisfy((lateMs) => lateMs >= 0 && lateMs <= 2);
    }
    vi.useRealTimers();
  });
  return fc.assert(property, { seed: 1, numRuns: 200 });
});

test('no timer is left once the last callback is removed', () => {
  vi.useFakeTimers();
  const deadlines = new Deadlines({ keepsAlive: true });
  for (const remove of [10, 20].map((dueMs) => deadlines.add(dueMs, () => {}))) remove();
  expect(vi.getTimerCount()).toBe(0);
});

test.each([true, false])(
  'with keepsAlive: %s, that says whether a callback keeps the process running',
  (keepsAlive) => {
    const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length;
    const [deadlines, before] = [new Deadlines({ keepsAlive }), timers()];
    const remove = deadlines.add(performance.now() + 60_000, () => {});
    expect(timers() - before).toBe(Number(keepsAlive));
    remove();
  },
);

test('a callback does not run in the async context of the event that has started the timer', async () => {
  const event = new AsyncLocalStorage<string>();
  const seen = Promise.withResolvers<string | undefined>();
  event.run('first', () => new Deadlines({ keepsAlive: true }).add(0, () => seen.resolve(event.getStore())));
  expect(await seen.promise).toBeUndefined();
});
