import { AsyncLocalStorage } from 'node:async_hooks';
import type { PoolSlot } from '../session/connection.ts';

/**
 * Limits how many connections of a pool deduplication transactions hold at once. If they held all of them, handlers that also use the
 * pool would wait for each other for ever.
 */
export class PoolLimiter {
  #limit = Number.POSITIVE_INFINITY;
  #running = 0;
  readonly #waiting: (() => void)[] = [];
  readonly #current = new AsyncLocalStorage<{ isRunning: boolean }>();

  /** All stores on one pool share the limiter, and the lowest limit applies. */
  lowerTo(limit: number): void {
    this.#limit = Math.min(this.#limit, limit);
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** Runs `work` when a slot is free. That wait has no timeout: the database is fine, and busy with other handlers. */
  async run<T>(work: (slot?: PoolSlot) => Promise<T>): Promise<T> {
    // A handler that calls a deduplicator would wait for its own slot. It uses a reserved connection, like its other queries.
    if (this.#current.getStore()?.isRunning) return work();
    const turn = this.#take();
    if (turn !== undefined) await turn;
    const slot = {
      isRunning: true,
      leave: (): void => {
        if (slot.isRunning) this.#giveUp();
        slot.isRunning = false;
      },
      retake: async (): Promise<void> => {
        await this.#take();
        slot.isRunning = true;
      },
    };
    try {
      return await this.#current.run(slot, work, slot);
    } finally {
      slot.leave();
    }
  }

  /** `undefined` if a slot was free. */
  #take(): Promise<void> | undefined {
    if (this.#running >= this.#limit) return new Promise((resolve) => this.#waiting.push(resolve));
    this.#running++;
    return undefined;
  }

  #giveUp(): void {
    const next = this.#running > this.#limit ? undefined : this.#waiting.shift();
    if (next === undefined) this.#running--;
    else next();
  }
}
