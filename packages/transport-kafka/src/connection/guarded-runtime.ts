import type { Runtime } from '@sendonce/foundation';

/** Passes what a scheduled callback throws to `onError`. Uncaught, it would end the process. */
export function guardedRuntime(runtime: Runtime, onError: (error: unknown) => void): Runtime {
  const guarded = (callback: () => void) => (): void => {
    try {
      callback();
    } catch (error) {
      onError(error);
    }
  };
  return {
    monotonicMs: () => runtime.monotonicMs(),
    wallClockMs: () => runtime.wallClockMs(),
    random: () => runtime.random(),
    schedule: (delayMs, callback) => runtime.schedule(delayMs, guarded(callback)),
    cancel: (timer) => runtime.cancel(timer),
    endOfTurn: (callback) => runtime.endOfTurn(guarded(callback)),
  };
}
