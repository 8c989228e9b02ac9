import { AsyncLocalStorage } from 'node:async_hooks';
import { fail, given, wholeNumber } from '../model/option-values.ts';

const limiters = new WeakMap<object, PoolLimiter>();

/**
 * Limits how many connections of a pool deduplication transactions hold at once. If they held all of them, handlers that also use the
 * pool would wait for each other for ever.
 */
export class PoolLimiter {
  #limit = Number.POSITIVE_INFINITY;
  #running = 0;
  readonly #waiting: (() => void)[] = [];
  readonly #current = new AsyncLocalStorage<{ isRunning: boolean }>();

  /**
   * Shared by all stores on one pool; the largest reserve applies. `size` is `null` if the pool
   * does not expose it.
   */
  static of(pool: object, size: number | null, reserved: number | undefined): PoolLimiter {
    const limit = limitOf(size, reserved);
    const limiter = limiters.get(pool) ?? new PoolLimiter();
    limiters.set(pool, limiter);
    limiter.#limit = Math.min(limiter.#limit, limit);
    return limiter;
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** Runs `work` when a slot is free. That wait has no timeout: the database is fine, and busy with other handlers. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    // A handler that calls a deduplicator would wait for its own slot. It uses a reserved connection, like its other queries.
    if (this.#current.getStore()?.isRunning) return work();
    if (this.#running < this.#limit) this.#running++;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    const slot = { isRunning: true };
    try {
      return await this.#current.run(slot, work);
    } finally {
      slot.isRunning = false;
      const next = this.#running > this.#limit ? undefined : this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }
}

function limitOf(size: number | null, reserved: number | undefined): number {
  if (size !== null)
    return size - wholeNumber('reservedConnections', reserved, Math.min(size - 1, Math.ceil(size / 5)), 0, size - 1);
  if (given(reserved) !== undefined) fail('reservedConnections', 'needs a pool that exposes its size as options.max');
  return Number.POSITIVE_INFINITY;
}
