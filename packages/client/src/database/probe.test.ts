import { platformRuntime as runtime } from '@sendonce/foundation';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Probe } from './probe.ts';

test.for([
  { isConnected: true, responseMs: 25_000, unavailableFromS: null },
  { isConnected: true, responseMs: 60_000, unavailableFromS: 30 },
  { isConnected: false, responseMs: 60_000, unavailableFromS: 5 },
])('a slow server is not reported as unavailable: %j', async ({ isConnected, responseMs, unavailableFromS }) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const check = () => new Promise<void>((resolve) => setTimeout(resolve, responseMs));
  const probe = new Probe('Redis', check, () => isConnected);
  void probe.start(runtime);
  let firstS: number | null = null;
  for (let seconds = 1; seconds < 60; seconds++) {
    await vi.advanceTimersByTimeAsync(1_000);
    if (!probe.health().isAvailable) firstS ??= seconds;
  }
  probe.close();
  expect(firstS).toBe(unavailableFromS);
});

test('other requests replace the check while they succeed, and a failure is still noticed within 750 ms', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let failedAtMs = Number.POSITIVE_INFINITY;
  const check = vi.fn(async () => {
    if (Date.now() >= failedAtMs) throw new Error('down');
  });
  const startedAtMs = Date.now();
  /** Another request succeeds every 500 ms, until the failure. */
  const shownAgoMs = () => Date.now() - Math.min(failedAtMs, Date.now() - ((Date.now() - startedAtMs + 300) % 500));
  const probe = new Probe('Postgres', check, undefined, shownAgoMs);
  onTestFinished(() => probe.close());
  await probe.start(runtime);
  await vi.advanceTimersByTimeAsync(10_200);
  expect(check).not.toHaveBeenCalled();
  failedAtMs = Date.now();
  await vi.advanceTimersByTimeAsync(750);
  expect(probe.health()).toEqual({ isAvailable: false, reason: 'Postgres is unavailable: down' });
});
