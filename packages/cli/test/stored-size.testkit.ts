import { setImmediate as nextTurn } from 'node:timers/promises';
import { platformRuntime, type Runtime, type TimerHandle } from '@sendonce/foundation';
import { Client, type Pool } from 'pg';
import { expect } from 'vitest';

export const patiently = { timeout: 100_000, interval: 20 };

/** A relay's clock that moves only while its pool is at rest, so that the number of polls does not depend on the machine's speed. */
export function steppedClock(pool: Pool) {
  const timers = new Set<{ dueMs: number; callback(): void }>();
  let nowMs = 0;
  const runtime: Runtime = {
    ...platformRuntime,
    monotonicMs: () => nowMs,
    schedule(delayMs, callback) {
      const timer = { dueMs: nowMs + delayMs, callback };
      timers.add(timer);
      return timer as unknown as TimerHandle;
    },
    cancel: (timer) => void timers.delete(timer as never),
  };
  async function isAtRest(): Promise<boolean> {
    await nextTurn();
    return pool.idleCount === pool.totalCount && pool.waitingCount === 0;
  }
  async function pass(seconds: number): Promise<void> {
    for (let left = seconds; left > 0; left--) {
      await expect.poll(isAtRest, patiently).toBe(true);
      nowMs += 1_000;
      for (const timer of [...timers]) if (timer.dueMs <= nowMs && timers.delete(timer)) timer.callback();
    }
    await expect.poll(isAtRest, patiently).toBe(true);
  }
  return { runtime, pass };
}

/** Runs statements on a connection of their own, and resolves to the rows of the last. */
export async function runSql(url: string, ...statements: string[]) {
  const client = new Client(url);
  await client.connect();
  try {
    for (const statement of statements.slice(0, -1)) await client.query(statement);
    return (await client.query(statements.at(-1)!)).rows;
  } finally {
    await client.end();
  }
}

/** Counts the pages that `work` touches in each table and its indexes. A backend reports its counts when it ends, so `work` must disconnect. */
export async function pagesOf(url: string, work: () => Promise<unknown>): Promise<Record<string, number>> {
  const others = 'SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()';
  const disconnected = () => expect.poll(() => runSql(url, others), patiently).toEqual([]);
  await disconnected();
  await runSql(url, 'SELECT pg_stat_reset()');
  await work();
  await disconnected();
  const rows = await runSql(
    url,
    'SELECT relname, heap_blks_read + heap_blks_hit + coalesce(idx_blks_read + idx_blks_hit, 0) AS pages FROM pg_statio_user_tables',
  );
  return Object.fromEntries(rows.map(({ relname, pages }) => [relname, Number(pages)]));
}
