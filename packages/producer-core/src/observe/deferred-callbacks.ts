/**
 * A queue of callbacks to callers and hooks. They may call back into the producer, so they run last, when no state is half
 * updated.
 */
export class DeferredCallbacks {
  #waiting: (() => void)[] = [];
  #isRunning = false;

  /** `callback` must not throw, or those queued after it would not run. */
  add(callback: () => void): void {
    this.#waiting.push(callback);
  }

  /** Runs the queued callbacks in order, including any that they add. */
  runAll(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    while (this.#waiting.length > 0) {
      const callbacks = this.#waiting;
      this.#waiting = [];
      for (const callback of callbacks) callback();
    }
    this.#isRunning = false;
  }
}
