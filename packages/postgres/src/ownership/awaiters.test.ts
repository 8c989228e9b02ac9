import { afterEach, expect, test, vi } from 'vitest';
import { nextId } from '../model/scope.ts';
import { awaitAs, isAwaitedBy, newFrame } from './awaiters.ts';

const newRun = () => ({ id: nextId(), frame: newFrame() });

/** Awaits `work` below this many async frames. */
async function below<T>(frames: number, work: () => Promise<T>): Promise<T> {
  return await (frames === 0 ? work() : below(frames - 1, work));
}

afterEach(() => void vi.restoreAllMocks());

test("a run's frame proves its own work at any usual depth, and no other run's", async () => {
  for (const depth of [0, 1, 30, 2]) {
    const [run, other] = [newRun(), newRun()];
    expect(await run.frame(() => below(depth, () => isAwaitedBy(run)))).toBe(true);
    expect(await run.frame(() => below(depth, () => isAwaitedBy(other)))).toBe(false);
    expect(await other.frame(() => below(depth, () => isAwaitedBy(run)))).toBe(false);
  }
});

test('a further frame proves work for a run that is known only by its ID', async () => {
  const run = newRun();
  expect(await awaitAs(run.id, () => isAwaitedBy(run))).toBe(true);
  expect(await awaitAs(nextId(), () => isAwaitedBy(run))).toBe(false);
});

test('a check of work that nobody awaits yet reads the stack only once', async () => {
  const run = newRun();
  await run.frame(() => below(5, () => isAwaitedBy(run)));
  const capture = vi.spyOn(Error, 'captureStackTrace');
  const checking = isAwaitedBy(run);
  await new Promise((resolve) => setImmediate(resolve));
  expect(capture).toHaveBeenCalledTimes(1);
  expect(await checking).toBe(false);
});
