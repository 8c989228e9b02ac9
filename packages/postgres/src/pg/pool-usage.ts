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

export interface PoolUsage {
  readonly size: number;
  readonly opening: number;
  /** How many connections are checked out. */
  readonly inUse: number;
  /** How many of the checked-out connections are known to run no statement. */
  readonly held: number;
}

/** Every connection of the pool was checked out. Callers treat this as any other `StoreUnavailableError`, and only word it differently. */
export class FullPoolError extends StoreUnavailableError {}

/** Returns `null` for a pool that hides its size or its clients, as an application's wrapper does. */
export function usageOf(pool: object, size: number | null): PoolUsage | null {
  const { _clients: clients, idleCount } = pool as { readonly _clients?: unknown; readonly idleCount?: unknown };
  if (size === null || !Array.isArray(clients) || typeof idleCount !== 'number') return null;
  const open = clients.filter(({ release }) => typeof release === 'function');
  const ready = open.filter(({ readyForQuery }) => readyForQuery === true);
  return {
    size,
    opening: clients.length - open.length,
    inUse: open.length - idleCount,
    held: ready.length - idleCount,
  };
}

/** Whether `pg`'s pool has given up on a request that was still in its queue after `connectionTimeoutMillis`. */
export function isQueueTimeout(error: unknown): boolean {
  return Object(error).message === 'timeout exceeded when trying to connect';
}

/** Returns the error for a wait for a connection that has reached its `limit`, such as `5000 ms`. */
export function noConnectionError(
  usage: PoolUsage | null,
  limit: string,
  options?: ErrorOptions,
): StoreUnavailableError {
  if (usage !== null && usage.inUse >= usage.size) {
    const all = usage.size === 1 ? "the pool's only connection is" : `all ${usage.size} connections of the pool are`;
    const advice =
      usage.held > usage.size / 2
        ? "The service holds connections without running a statement. Look for slow work in transactions and for clients that are never released, or raise the pool's max"
        : "Look for slow statements and locks in pg_stat_activity, or raise the pool's max. If there are none, check that the server still responds";
    return new FullPoolError(`${all} in use, and none became free within ${limit}. ${advice}`, options);
  }
  // If some connections are in use and the rest are opening, the request may have waited for either kind.
  const isSilent =
    usage !== null && usage.opening > 0 && (usage.inUse === 0 || usage.inUse + usage.opening < usage.size);
  return new StoreUnavailableError(
    isSilent
      ? `a new connection to the server got no response within ${limit}`
      : `a connection from the pool got no response within ${limit}: either the pool is full, or the server is silent`,
    options,
  );
}
