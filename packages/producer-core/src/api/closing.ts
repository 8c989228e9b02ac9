import { outsideCallers } from '@sendonce/kafka-protocol/common';
import { type CloseOptions, readTimeoutMs } from './call-options.ts';

/** Closes once: every call of `close` gets the same promise. */
export class Closing {
  #closed: Promise<void> | null = null;

  get hasBegun(): boolean {
    return this.#closed !== null;
  }

  /** Begins `close`, unless it has begun. Options that are wrong begin nothing. */
  begin(options: CloseOptions | undefined, close: (timeoutMs: number | undefined) => Promise<void>): Promise<void> {
    let timeoutMs: number | undefined;
    try {
      timeoutMs = readTimeoutMs(options);
    } catch (error) {
      return Promise.reject(error);
    }
    if (this.#closed === null) {
      // Before it begins: what leaves at once is told to hooks, and one of them may close, too.
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#closed = promise;
      resolve(outsideCallers(() => close(timeoutMs)));
    }
    return this.#closed;
  }
}
