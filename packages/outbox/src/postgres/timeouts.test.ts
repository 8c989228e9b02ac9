import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { responseMarginMs, type StatementKind, Timeouts } from './timeouts.ts';

let timeouts: Timeouts;

beforeEach(() => {
  vi.useFakeTimers();
  timeouts = new Timeouts();
});
afterEach(() => void vi.useRealTimers());

/** Runs a statement that needs `neededMs`, and resolves to its timeout. With `code`, the server reports the timeout. */
async function run(kind: StatementKind, neededMs: number, code?: string): Promise<number> {
  let given = 0;
  const running = timeouts.run(kind, (timeoutMs) => {
    given = timeoutMs;
    return new Promise((resolve, reject) => {
      if (neededMs < timeoutMs) setTimeout(resolve, neededMs);
      else setTimeout(reject, timeoutMs + responseMarginMs, Object.assign(new Error('timeout'), { code }));
    });
  });
  await Promise.allSettled([running, vi.runAllTimersAsync()]);
  return given;
}

it('keeps the timeout short while nothing responds, however many dead connections the pool has', async () => {
  await run('read', 1);
  for (let dead = 0; dead < 10; dead++) expect(await run('read', Number.POSITIVE_INFINITY)).toBe(4_000);
});

it.each([
  ['the server cancels it', '57014'],
  ['only its response is slow', undefined],
])('gives a slow statement the time that it needs if %s, and takes that back later', async (_, code) => {
  const given: number[] = [];
  for (let attempt = 0; attempt < 5; attempt++) {
    if (code === undefined) expect(await run('lease', 1)).toBe(4_000);
    given.push(await run('read', 20_000, code));
  }
  expect(given.at(-1)).toBeGreaterThan(20_000);
  for (let fast = 0; fast < 30; fast++) await run('read', 1);
  expect(await run('read', 1)).toBe(4_000);
});

it('gives a statement the time that it needs if every response is slow, once connections have opened late', async () => {
  const database = { lateConnections: 0 };
  timeouts = new Timeouts(database);
  const given: number[] = [];
  for (; database.lateConnections < 5; database.lateConnections++) given.push(await run('lease', 20_000));
  expect(given).toEqual([4_000, 4_000, 8_000, 16_000, 32_000]);
});
