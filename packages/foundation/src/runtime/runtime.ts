import { cancelTimeout, endOfTurn, monotonicMs, startTimeout, type Timeout } from '#platform';

/** A pending timer, to be handed back to {@link Runtime.cancel}. */
export type TimerHandle = unknown;

// See rule C17 (injected time and randomness, and async contexts).
/**
 * The producer's source of time, timers and randomness.
 *
 * The default is {@link platformRuntime}. Tests pass the simulated runtime from `@sendonce/producer-core/testing`, which makes a
 * run a pure function of its seed.
 */
export interface Runtime {
  /** Milliseconds from an arbitrary start; never goes backwards. Durations and deadlines use this clock alone. */
  monotonicMs(): number;
  /** Milliseconds since 1970-01-01 UTC. Used for record timestamps only; may jump. */
  wallClockMs(): number;
  /**
   * Calls `callback` once, after at least `delayMs`, which may be any finite number. These timers keep the process alive; the
   * producer only has one while work is pending.
   */
  schedule(delayMs: number, callback: () => void): TimerHandle;
  /** Cancels a timer. Does nothing if it has already run or been cancelled. */
  cancel(timer: TimerHandle): void;
  /** Calls `callback` once, at the end of the current event-loop turn (`setImmediate`). */
  endOfTurn(callback: () => void): void;
  /** A number in [0, 1). */
  random(): number;
}

/** Node runs a timer of a longer delay at once. */
export const longestTimerMs = 2 ** 31 - 1;

/** A timer of more than the platform's longest: several, one after the other. */
class LongTimer {
  #timer: Timeout;

  constructor(delayMs: number, callback: () => void) {
    this.#timer = this.#next(delayMs, callback);
  }

  #next(delayMs: number, callback: () => void): Timeout {
    if (delayMs <= longestTimerMs) return startTimeout(callback, delayMs);
    return startTimeout(() => {
      this.#timer = this.#next(delayMs - longestTimerMs, callback);
    }, longestTimerMs);
  }

  cancel(): void {
    cancelTimeout(this.#timer);
  }
}

/** The platform's clock, timers and randomness. */
export const platformRuntime: Runtime = {
  monotonicMs,
  wallClockMs: () => Date.now(),
  schedule: (delayMs, callback) =>
    delayMs > longestTimerMs ? new LongTimer(delayMs, callback) : startTimeout(callback, Math.max(0, delayMs)),
  cancel: (timer) => (timer instanceof LongTimer ? timer.cancel() : cancelTimeout(timer as Timeout)),
  endOfTurn,
  random: () => Math.random(),
};
