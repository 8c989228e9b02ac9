import { AsyncLocalStorage } from 'node:async_hooks';
import { fail, given, wholeNumber } from '../model/option-values.ts';

const turnsOfPool = new WeakMap<object, PoolTurns>();

/**
 * Limits how many connections of a pool deduplication transactions hold at once. If they held all of them, handlers that also use the
 * pool would wait for each other for ever.
 */
export class PoolTurns {
  #limit = Number.POSITIVE_INFINITY;
  #running = 0;
  readonly #waiting: (() => void)[] = [];
  readonly #current = new AsyncLocalStorage<{ isRunning: boolean }>();

  /** The same for all stores on one pool; the largest reserve applies. `size` is `null` where the pool does not tell it. */
  static of(pool: object, size: number | null, reserved: number | undefined): PoolTurns {
    const limit = limitOf(size, reserved);
    const turns = turnsOfPool.get(pool) ?? new PoolTurns();
    turnsOfPool.set(pool, turns);
    turns.#limit = Math.min(turns.#limit, limit);
    return turns;
  }

  /** Runs `work` when it is its turn. That wait has no timeout: the database is fine, and busy with other handlers. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    // A handler that calls a deduplicator would wait for its own turn to end. It uses a reserved connection, like its other queries.
    if (this.#current.getStore()?.isRunning) return work();
    if (this.#running < this.#limit) this.#running++;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    const turn = { isRunning: true };
    try {
      return await this.#current.run(turn, work);
    } finally {
      turn.isRunning = false;
      const next = this.#running > this.#limit ? undefined : this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }
}

function limitOf(size: number | null, reserved: number | undefined): number {
  if (size !== null)
    return size - wholeNumber('reservedConnections', reserved, Math.min(size - 1, Math.ceil(size / 5)), 0, size - 1);
  if (given(reserved) !== undefined) fail('reservedConnections', 'needs a pool that tells its size in options.max');
  return Number.POSITIVE_INFINITY;
}
