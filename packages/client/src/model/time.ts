import { platformRuntime } from '@sendonce/kafka-protocol/common';
import { longestTimerMs } from '@sendonce/kafka-protocol/option-reader';

/** On the platform's runtime, which a test's fake timers do not stop. */
export class Deadline {
  readonly #atMs: number;

  constructor(timeoutMs: number) {
    this.#atMs = platformRuntime.monotonicMs() + timeoutMs;
  }

  get leftMs(): number {
    return Math.min(longestTimerMs, Math.max(0, this.#atMs - platformRuntime.monotonicMs()));
  }

  /** Settles like `work`, or resolves to `undefined` at the deadline. */
  async wait<T>(work: Promise<T>): Promise<T | undefined> {
    const { promise, resolve } = Promise.withResolvers<undefined>();
    const timer = platformRuntime.schedule(this.leftMs, () => resolve(undefined));
    try {
      return await Promise.race([work, promise]);
    } finally {
      platformRuntime.cancel(timer);
    }
  }
}

export function pause(delayMs: number): Promise<void> {
  return new Promise((resolve) => platformRuntime.schedule(delayMs, resolve));
}
