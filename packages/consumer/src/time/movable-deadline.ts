import type { Runtime } from '@sendonce/kafka-protocol/common';
import { Condition } from './condition.ts';

/** Timers overflow at about 25 days. */
const longestWaitMs = 86_400_000;

/** A point in time that is infinitely far at first. Bringing it forward also shortens the waits in progress. */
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

  /** Has no effect if it is already sooner. */
  limitTo(inMs: number): void {
    this.#atMs = Math.min(this.#atMs, this.#runtime.monotonicMs() + inMs);
    this.#wakeUp.notify();
  }

  /** Waits for `work` to settle, until the deadline and for at most `timeoutMs`. Resolves with whether it did. */
  async wait(work: Promise<unknown>, timeoutMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    const endMs = this.#runtime.monotonicMs() + timeoutMs;
    const leftMs = (): number => Math.min(this.leftMs, Math.max(0, endMs - this.#runtime.monotonicMs()));
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
      this.#wakeUp.notify();
    };
    work.then(settle, settle);
    // Even without any time left, work that needs no I/O gets to finish.
    do await this.#wakeUp.wait(Math.min(Math.floor(leftMs()), longestWaitMs));
    while (!isSettled && leftMs() >= 1);
    return isSettled;
  }
}
