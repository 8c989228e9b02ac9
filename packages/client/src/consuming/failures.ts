import { type ErrorCode, fieldOf, SendonceError } from '@sendonce/foundation';
import type { Thrown } from '../model/thrown.ts';

/** With these codes an event only waits for the store or for another consumer, and the application's code has not failed. */
const waitingCodes: readonly unknown[] = ['IN_PROGRESS', 'STORE_UNAVAILABLE'] satisfies ErrorCode[];

/**
 * Keeps the first failed attempt since `idle()` last ended, for its option `failFast`, and the latest, for its timeout. A test publishes before it calls `idle()`, so the
 * handler may have failed by then. Only failed attempts reach this class, so an event that succeeds costs nothing.
 */
export class Failures {
  #first = Promise.withResolvers<Thrown>();
  /** The latest failed attempt since `idle()` last ended. */
  latest: Thrown | null = null;

  get first(): Promise<Thrown> {
    return this.#first.promise;
  }

  readonly note = (error: unknown): void => {
    // An application's own error may have one of these codes too.
    if (waitingCodes.includes(fieldOf(error, 'code')) && error instanceof SendonceError) return;
    this.latest = { error };
    this.#first.resolve(this.latest);
  };

  forget(): void {
    // A pending promise is kept, since another call of `idle()` may be waiting for it.
    if (this.latest !== null) this.#first = Promise.withResolvers();
    this.latest = null;
  }
}
