/**
 * Explains why a pool has given us no connection in time. A full pool and a silent server look the same to the caller, but need different
 * remedies.
 *
 * The pool's `totalCount` cannot tell them apart, since it includes connections that are still opening, and during an outage those fill the
 * pool. So we read the pool's clients. `pg` gives a client its `release` method at the first checkout, which shows that it has opened.
 *
 * A server that falls silent while every connection is in use also looks like a full pool, so the error names that cause too.
 */
import { StoreUnavailableError } from '../model/errors.ts';
import type { PoolDetails } from './pool-details.ts';

/** Every connection of the pool was checked out. Callers treat this as any other `StoreUnavailableError`, and only word it differently. */
export class FullPoolError extends StoreUnavailableError {}

/** Whether `pg`'s pool has given up on a request that was still in its queue after `connectionTimeoutMillis`. */
export function isQueueTimeout(error: unknown): boolean {
  return Object(error).message === 'timeout exceeded when trying to connect';
}

/** Returns the error for a wait for a connection that has reached its `limit`, such as `5000 ms`. */
export function noConnectionError(pool: PoolDetails, limit: string, options?: ErrorOptions): StoreUnavailableError {
  const { _clients: clients = [], idleCount } = pool;
  const size = Number(pool.options?.max);
  const open = clients.filter(({ release }) => typeof release === 'function');
  const [opening, inUse] = [clients.length - open.length, open.length - Number(idleCount)];
  if (inUse >= size) {
    const all = size === 1 ? "the pool's only connection is" : `all ${size} connections of the pool are`;
    const advice =
      open.filter(({ readyForQuery }) => readyForQuery === true).length > size / 2
        ? "The service holds connections without running a statement. Look for slow work in transactions and for clients that are never released, or raise the pool's max"
        : "Look for slow statements and locks in pg_stat_activity, or raise the pool's max. If there are none, check that the server still responds";
    return new FullPoolError(`${all} in use, and none became free within ${limit}. ${advice}`, options);
  }
  // If some connections are in use and the rest are opening, the request may have waited for either kind.
  const isSilent = opening > 0 && (inUse === 0 || inUse + opening < size);
  return new StoreUnavailableError(
    isSilent
      ? `a new connection to the server got no response within ${limit}`
      : `a connection from the pool got no response within ${limit}: either the pool is full, or the server is silent`,
    options,
  );
}
