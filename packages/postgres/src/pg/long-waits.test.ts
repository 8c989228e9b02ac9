import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { PoolLimiter } from './pool-limiter.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

interface Load {
  readonly workers: number;
  readonly handlerMs: number;
  /** The time between the starts of two workers. */
  readonly staggerMs?: number;
  /** The time between a worker's events. */
  readonly pauseMs?: number;
  readonly queue?: string;
  readonly topic?: string;
}

/** Runs workers that share eight slots for 40 s. Returns the period at that time, and again after they have drained. */
async function periodsOf(...loads: readonly Load[]): Promise<{ busyMs: number; drainedMs: number; cause: unknown }> {
  const limiter = new PoolLimiter();
  limiter.lowerTo(8);
  let isRunning = true;
  async function work({ handlerMs, staggerMs = 0, pauseMs = 1, queue, topic }: Load, index: number): Promise<void> {
    await sleep(index * staggerMs);
    while (isRunning) {
      await limiter.take(null, { queue, topic });
      await sleep(handlerMs);
      limiter.giveUp({ queue });
      await sleep(pauseMs);
    }
  }
  for (const load of loads) for (let index = 0; index < load.workers; index++) void work(load, index);
  await vi.advanceTimersByTimeAsync(40_000);
  const { periodMs: busyMs = 0, cause = null } = limiter.waits.period ?? {};
  isRunning = false;
  await vi.runAllTimersAsync();
  await vi.advanceTimersByTimeAsync(1_000);
  return { busyMs, drainedMs: limiter.waits.period?.periodMs ?? 0, cause };
}

const fast: Load = { workers: 1, handlerMs: 10 };

it.each<[string, Load]>([
  ['finish together', { workers: 12, handlerMs: 1_000 }],
  ['finish in turn', { workers: 12, handlerMs: 1_000, staggerMs: 125 }],
  ['belong to another consumer', { workers: 12, handlerMs: 1_000, queue: 'other' }],
  ['do not finish', { workers: 12, handlerMs: 100_000 }],
])('slow handlers that %s hold up events for one period, which ends when they stop', async (_, slow) => {
  const { busyMs, drainedMs } = await periodsOf(slow, fast);
  expect(busyMs).toBeGreaterThan(37_000);
  expect(drainedMs).toBe(0);
});

it.each<[string, Load[]]>([
  ['a backlog of quick handlers', [{ workers: 24, handlerMs: 100 }]],
  ['a long queue that moves quickly', [{ workers: 600, handlerMs: 100 }]],
  [
    'slow handlers that leave a slot free',
    [
      { workers: 7, handlerMs: 1_000 },
      { workers: 4, handlerMs: 20 },
    ],
  ],
  ['a long, quick queue of several consumers', [...'abcd'].map((queue) => ({ workers: 150, handlerMs: 100, queue }))],
  ['a burst of slow handlers every few seconds', [{ workers: 12, handlerMs: 600, pauseMs: 3_000 }]],
])('%s makes no lasting period', async (_, loads) => {
  expect((await periodsOf(...loads)).busyMs).toBeLessThan(1_000);
});

const backlog: Load = { workers: 600, handlerMs: 100, topic: 'orders' };

it('a topic that waits behind another’s quick queue is crowded out, until that has drained', async () => {
  const { busyMs, drainedMs, cause } = await periodsOf(backlog, { ...fast, topic: 'refunds' });
  expect([cause, drainedMs]).toEqual([{ topic: 'refunds', by: 'orders' }, 0]);
  expect(busyMs).toBeGreaterThan(37_000);
});

it.each<[string, Load[]]>([
  ['one topic’s backlog', [backlog]],
  ['a backlog in each of several topics', [...'abcd'].map((topic) => ({ ...backlog, workers: 150, topic }))],
  [
    'many topics with one handler each',
    Array.from({ length: 99 }, (_, n) => ({ ...backlog, workers: 1, topic: `${n}` })),
  ],
  ['a backlog of another consumer', [backlog, { ...fast, topic: 'refunds', queue: 'other' }]],
])('%s crowds out no topic', async (_, loads) => {
  expect(await periodsOf(...loads)).toEqual({ busyMs: 0, drainedMs: 0, cause: null });
});
