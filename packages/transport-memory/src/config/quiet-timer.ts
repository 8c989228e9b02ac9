import type { Runtime, TimerHandle } from '@sendonce/foundation';

/** Schedules a timer that does not keep the process alive. */
export function scheduleQuietly(runtime: Runtime, delayMs: number, callback: () => void): TimerHandle {
  const timer = runtime.schedule(delayMs, callback);
  (timer as { readonly unref?: () => void } | null)?.unref?.();
  return timer;
}
