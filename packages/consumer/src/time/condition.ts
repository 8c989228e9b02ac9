import type { Runtime } from '@sendonce/foundation';

/**
 * A condition variable. `while (!condition()) await wakeUp.wait()` misses no wake-up, since nothing
 * runs between the check and the wait.
 */
export class Condition {
  readonly #runtime: Runtime;
  readonly #waiting = new Set<() => void>();

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** Resolves on the next `notify`, or after `longestMs`. */
  wait(longestMs = Number.POSITIVE_INFINITY): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        if (timer !== null) this.#runtime.cancel(timer);
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = longestMs === Number.POSITIVE_INFINITY ? null : this.#runtime.schedule(longestMs, wake);
      this.#waiting.add(wake);
    });
  }

  notify(): void {
    if (this.#waiting.size > 0) for (const wake of [...this.#waiting]) wake();
  }
}
