import { platformRuntime, within } from '@sendonce/foundation';
import { longestTimerMs } from '@sendonce/foundation/option-reader';

/** A deadline. It runs on the platform's runtime, which a test's fake timers do not stop. */
export class TimeLimit {
  readonly #atMs: number;

  constructor(timeoutMs: number) {
    this.#atMs = platformRuntime.monotonicMs() + timeoutMs;
  }

  get leftMs(): number {
    return Math.min(longestTimerMs, Math.max(0, this.#atMs - platformRuntime.monotonicMs()));
  }

  /** Settles like `work`, or resolves to `undefined` at the deadline. */
  async wait<T>(work: Promise<T>): Promise<T | undefined> {
    return (await within(this.leftMs, work, platformRuntime)) ? work : undefined;
  }
}

export function pause(delayMs: number): Promise<void> {
  return new Promise((resolve) => platformRuntime.schedule(delayMs, resolve));
}
