// Jest's and Vitest's fake timers replace the globals, which would stop every request. Node's own timers keep running here, so a send
// completes on its own. Where the globals are replaced they count too, so that a test can still skip a timeout by advancing them.
import { performance as realPerformance } from 'node:perf_hooks';
import {
  clearImmediate as realClearImmediate,
  clearTimeout as realClearTimeout,
  setImmediate as realSetImmediate,
  setTimeout as realSetTimeout,
} from 'node:timers';
import { runInThisContext } from 'node:vm';

/** A real timer and a fake one: whichever fires first cancels the other. */
class TimerPair {
  readonly #real: NodeJS.Timeout;
  readonly #fake: NodeJS.Timeout;
  readonly #clearFake = clearTimeout;

  constructor(callback: () => void, delayMs: number) {
    const fire = (): void => {
      this.cancel();
      callback();
    };
    this.#real = realSetTimeout(fire, delayMs);
    this.#fake = setTimeout(fire, delayMs);
    this.#fake.unref?.();
  }

  unref(): void {
    this.#real.unref();
  }

  cancel(): void {
    realClearTimeout(this.#real);
    const clearFake = this.#clearFake;
    clearFake(this.#fake);
  }
}

export type Timeout = NodeJS.Timeout | TimerPair;

export const startTimeout = (callback: () => void, delayMs: number): Timeout =>
  setTimeout === realSetTimeout ? realSetTimeout(callback, delayMs) : new TimerPair(callback, delayMs);

/**
 * A producer with few callers sets and clears a timer of the same length for each request. Node keeps its list for that length when the
 * timer is unreferenced first, instead of building it anew: 240 ns for both, against 710.
 */
export function cancelTimeout(timer: Timeout): void {
  if (timer instanceof TimerPair) timer.cancel();
  else realClearTimeout(timer?.unref());
}

/** Calls `callback` at the end of the event loop's turn. */
export function endOfTurn(callback: () => void): void {
  if (setImmediate === realSetImmediate || typeof setImmediate !== 'function') {
    realSetImmediate(callback);
    return;
  }
  const clearFake = clearImmediate;
  const fire = (): void => {
    realClearImmediate(real);
    clearFake(fake);
    callback();
  };
  const [real, fake] = [realSetImmediate(fire), setImmediate(fire)];
}

/** Jest gives modules a copy of `process`, and may have replaced its `nextTick` before they load. */
const { nextTick } = runInThisContext('process') as NodeJS.Process;

/**
 * Calls `callback` when the microtask queue is empty, however long the chains of promises in it are, if called from a microtask.
 * An `endOfTurn` would do the same for ten times the price.
 */
export const afterMicrotasks = (callback: () => void): void => nextTick(callback);

/** The fake clock at its last reading, and how far all fake clocks have been advanced. */
const faked: { clock: unknown; readMs: number; advancedMs: number } = { clock: null, readMs: 0, advancedMs: 0 };

export const realTimeMs = (): number => realPerformance.timeOrigin + realPerformance.now();

export function monotonicMs(): number {
  const clock: { now(): number } = performance;
  // Fake timers carry a `clock`; jsdom replaces `performance` with a real one.
  if (clock !== realPerformance && 'clock' in setTimeout) {
    const readMs = clock.now();
    if (clock === faked.clock) faked.advancedMs += Math.max(0, readMs - faked.readMs);
    faked.clock = clock;
    faked.readMs = readMs;
  }
  return realPerformance.now() + faked.advancedMs;
}
