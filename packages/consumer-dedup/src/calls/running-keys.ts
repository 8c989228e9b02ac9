import { withTimeout } from '@sendonce/postgres';
import { InProgressError } from '../model/errors.ts';

const ignore = (): void => {};

/**
 * Keeps a consumer from running two copies of an event at once. The claim in the database cannot ensure that, because the transaction is
 * rolled back during an external call, which frees the key.
 */
export class RunningKeys {
  readonly #running = new Map<string, Promise<void>>();

  async run<T>(key: Buffer, waitMs: number, work: () => Promise<T>): Promise<T> {
    const name = key.toString('latin1');
    while (this.#running.has(name)) {
      await withTimeout(this.#running.get(name)!, waitMs, 'another copy').catch(() => {
        throw new InProgressError('another copy of the event is being processed');
      });
    }
    const running = work();
    // A lasting `Map` keeps deleted entries until a full garbage collection, so the entry must not hold the result, which has the event.
    this.#running.set(name, running.then(ignore, ignore));
    try {
      return await running;
    } finally {
      this.#running.delete(name);
    }
  }
}
