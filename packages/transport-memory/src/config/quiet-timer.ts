import type { Runtime, TimerHandle } from '@sendonce/producer-core/transport';

/** A timer of the brokers' own: where timers keep a process alive this one does not. */
export function scheduleQuietly(runtime: Runtime, delayMs: number, callback: () => void): TimerHandle {
  const timer = runtime.schedule(delayMs, callback);
  (timer as { readonly unref?: () => void } | null)?.unref?.();
  return timer;
}
