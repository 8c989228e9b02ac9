import type { Runtime } from '@sendonce/foundation';
import { Condition } from './condition.ts';

/** The longest single wait. Longer waits are split, because timers overflow at about 25 days. */
const longestWaitMs = 86_400_000;

/** A deadline that is unlimited at first and can be brought forward. Doing so also shortens the waits that are in progress. */
export class MovableDeadline {
  readonly #runtime: Runtime;
  readonly #wakeUp: Condition;
  #atMs = Number.POSITIVE_INFINITY;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
    this.#wakeUp = new Condition(runtime);
  }

  get leftMs(): number {
    return Math.max(0, this.#atMs - this.#runtime.monotonicMs());
  }

  /** Brings the deadline forward to `inMs` from now. Has no effect if the deadline is already sooner. */
  limitTo(inMs: number): void {
    this.#atMs = Math.min(this.#atMs, this.#runtime.monotonicMs() + inMs);
    this.#wakeUp.notify();
  }

  /** Waits for `work` to settle, until the deadline and for at most `timeoutMs`. Resolves with whether it settled in time. */
  async wait(work: Promise<unknown>, timeoutMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    const endMs = this.#runtime.monotonicMs() + timeoutMs;
    const leftMs = (): number => Math.min(this.leftMs, Math.max(0, endMs - this.#runtime.monotonicMs()));
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
      this.#wakeUp.notify();
    };
    work.then(settle, settle);
    // The loop waits at least once, so that work which needs no I/O can finish even if no time is left.
    do await this.#wakeUp.wait(Math.min(Math.floor(leftMs()), longestWaitMs));
    while (!isSettled && leftMs() >= 1);
    return isSettled;
  }
}
