import type { Runtime } from '@sendonce/foundation';
import { codeOf, rowFailedError } from '../model/errors.ts';
import type { OutboxTable } from '../postgres/table.ts';
import { Loop } from './loop.ts';

export interface Flushed {
  /** The highest ID of the rows that were committed before the flush began; `null` if the table could not be read in time. */
  readonly lastId: number | null;
  /** Why the flush failed, or `null` if all the rows that it waited for have left the table. */
  readonly error: Error | null;
}

interface Waiter {
  lastId: number | null;
  readonly onDatabaseError: 'retry' | 'fail';
  end(error: Error | null): void;
}

const minPauseMs = 2;
const maxPauseMs = 100;

/**
 * Implements `flush` by waiting for rows to leave the table, so it does not matter which relay publishes them. All callers share one poll.
 */
export class Flushes {
  readonly loop: Loop;
  readonly #table: OutboxTable;
  readonly #runtime: Runtime;
  readonly #expediteWrites: () => void;
  readonly #waiters = new Set<Waiter>();
  #pauseMs = minPauseMs;

  /** `expediteWrites` is called after each poll that leaves a flush waiting, to have acknowledged rows deleted without the usual delay. */
  constructor(table: OutboxTable, runtime: Runtime, expediteWrites: () => void) {
    this.#table = table;
    this.#runtime = runtime;
    this.#expediteWrites = expediteWrites;
    const onError = (error: Error): void => {
      for (const waiter of this.#waiters) {
        if (waiter.onDatabaseError === 'fail' || codeOf(error) === 'OUTBOX_NOT_MIGRATED') waiter.end(error);
      }
    };
    this.loop = new Loop(runtime, () => this.#poll(), onError);
  }

  wait(timeoutMs: number, timedOut: () => Error, onDatabaseError: 'retry' | 'fail' = 'retry'): Promise<Flushed> {
    return new Promise((resolve) => {
      const timer = Number.isFinite(timeoutMs) ? this.#runtime.schedule(timeoutMs, () => end(timedOut())) : null;
      const end = (error: Error | null): void => {
        if (timer !== null) this.#runtime.cancel(timer);
        this.#waiters.delete(waiter);
        resolve({ lastId: waiter.lastId, error });
      };
      const waiter: Waiter = { lastId: null, onDatabaseError, end };
      this.#waiters.add(waiter);
      this.#pauseMs = minPauseMs;
      this.loop.wake();
    });
  }

  /** Ends every wait with `error`. */
  stop(error: Error): void {
    for (const waiter of this.#waiters) waiter.end(error);
    void this.loop.stop();
  }

  async #poll(): Promise<number> {
    // Only the current waiters are checked. One that arrives during the query may have committed rows that the query does not see.
    const waiters = [...this.#waiters];
    if (waiters.length === 0) return Number.POSITIVE_INFINITY;
    const { firstId, firstDueId, lastId } = await this.#table.idRange();
    const blocked: Waiter[] = [];
    for (const waiter of waiters) {
      waiter.lastId ??= lastId;
      if (firstId > waiter.lastId) waiter.end(null);
      else if (firstDueId > waiter.lastId) blocked.push(waiter);
    }
    // The failed row may have been retried since the query above. Then none is found, and the waiters keep waiting.
    const [failed] = blocked.length === 0 ? [] : (await this.#table.stats('health')).failed;
    if (failed !== undefined) for (const waiter of blocked) waiter.end(rowFailedError(failed));
    if (this.#waiters.size === 0) return Number.POSITIVE_INFINITY;
    this.#expediteWrites();
    this.#pauseMs = Math.min(maxPauseMs, this.#pauseMs * 1.5);
    return this.#pauseMs;
  }
}
