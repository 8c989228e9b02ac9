import { platformRuntime as runtime } from '@sendonce/kafka-protocol/common';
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
