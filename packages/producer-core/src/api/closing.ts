import { outsideCallers } from '@sendonce/foundation';
import { type CloseOptions, readTimeoutMs } from './call-options.ts';

/** Closes once: every call of `close` gets the same promise. */
export class Closing {
  #closed: Promise<void> | null = null;

  get hasStarted(): boolean {
    return this.#closed !== null;
  }

  /** Starts `close`, unless it has started. Invalid options start nothing. */
  begin(options: CloseOptions | undefined, close: (timeoutMs: number | undefined) => Promise<void>): Promise<void> {
    let timeoutMs: number | undefined;
    try {
      timeoutMs = readTimeoutMs(options);
    } catch (error) {
      return Promise.reject(error);
    }
    if (this.#closed === null) {
      // Set first: closing calls hooks synchronously, and one of them may close, too.
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#closed = promise;
      resolve(outsideCallers(() => close(timeoutMs)));
    }
    return this.#closed;
  }
}
