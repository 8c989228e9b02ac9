import type { Runtime, TimerHandle } from '../runtime/runtime.ts';

// A process can stand still: its event loop is blocked, or its host freezes it. Meanwhile it cannot finish a handshake or
// write a request, so a plain timer would blame the broker for time that the broker never had. While any timer is set, a
// tick runs twice a second, and the clock stops whenever that tick is overdue. A pause thus counts for at most one tick.

const tickMs = 500;
/** Node may run a timer a fraction of a millisecond early. */
const toleranceMs = 1;

interface Timer {
  handle: TimerHandle | null;
}

class RuntimeWithoutPauses implements Runtime {
  readonly #runtime: Runtime;
  #pausedMs = 0;
  #timers = 0;
  #tick: TimerHandle | null = null;
  #tickDueAtMs = Number.POSITIVE_INFINITY;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  monotonicMs(): number {
    return Math.min(this.#runtime.monotonicMs(), this.#tickDueAtMs) - this.#pausedMs;
  }

  wallClockMs(): number {
    return this.#runtime.wallClockMs();
  }

  random(): number {
    return this.#runtime.random();
  }

  endOfTurn(callback: () => void): void {
    this.#runtime.endOfTurn(callback);
  }

  schedule(delayMs: number, callback: () => void): TimerHandle {
    const dueAtMs = this.monotonicMs() + delayMs;
    const check = (): void => {
      // A runtime may still run a timer that was due when it was cancelled. Setting it again would make it end twice.
      if (timer.handle === null) return;
      const leftMs = dueAtMs - this.monotonicMs();
      if (leftMs > toleranceMs) timer.handle = this.#runtime.schedule(leftMs, check);
      else if (this.#end(timer)) callback();
    };
    const timer: Timer = { handle: this.#runtime.schedule(delayMs, check) };
    if (this.#timers++ === 0) this.#restartTick();
    return timer;
  }

  cancel(timer: TimerHandle): void {
    const { handle } = timer as Timer;
    if (this.#end(timer as Timer)) this.#runtime.cancel(handle);
  }

  /** Returns false if the timer has already ended. */
  #end(timer: Timer): boolean {
    if (timer.handle === null) return false;
    timer.handle = null;
    if (--this.#timers === 0) this.#restartTick();
    return true;
  }

  readonly #restartTick = (): void => {
    const nowMs = this.#runtime.monotonicMs();
    this.#pausedMs += Math.max(0, nowMs - this.#tickDueAtMs);
    if (this.#tick !== null) this.#runtime.cancel(this.#tick);
    const isNeeded = this.#timers > 0;
    this.#tick = isNeeded ? this.#runtime.schedule(tickMs, this.#restartTick) : null;
    this.#tickDueAtMs = isNeeded ? nowMs + tickMs : Number.POSITIVE_INFINITY;
  };
}

/**
 * Returns a runtime whose timers and monotonic clock leave out the time in which the process did not run. Use it to wait for a
 * server, but not for anything that expires at the server, such as a session or a lease.
 */
export function withoutPauses(runtime: Runtime): Runtime {
  return new RuntimeWithoutPauses(runtime);
}
