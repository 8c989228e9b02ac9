import type { Runtime } from '../runtime/runtime.ts';

/**
 * Schedules a timeout that fires only after pending I/O has been read. After the event loop was blocked, timers run before
 * sockets are polled, so a plain timer would expire a request whose response has already arrived. Returns a function that cancels
 * it.
 */
export function scheduleLastCall(runtime: Runtime, delayMs: number, callback: () => void): () => void {
  let isCancelled = false;
  const timer = runtime.schedule(delayMs, () =>
    runtime.endOfTurn(() => {
      if (!isCancelled) callback();
    }),
  );
  return () => {
    isCancelled = true;
    runtime.cancel(timer);
  };
}
