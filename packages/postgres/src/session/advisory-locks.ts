/**
 * Makes session-level advisory locks last exactly as long as the handler's transaction.
 *
 * Code that writes between `pg_advisory_lock` and `pg_advisory_unlock` expects its write to be committed before the unlock. In a handler
 * the write commits later, so the lock's next holder would read the old value. Before each unlock we therefore take every lock that the
 * backend holds once more, as a transaction-level lock. A handler that returns without its unlock fails, since it may rely on a lock
 * that nobody would hold. The request that commits or rolls back releases any session-level locks that are left.
 */
import { onPrimary, type Statement } from '../model/statement.ts';

/** Returns a query that calls the lock function `name`, or its shared variant, for every advisory lock that the backend holds. */
function forEachLock(name: string): Statement {
  const call = (key: string): string =>
    `CASE mode WHEN 'ShareLock' THEN pg_catalog.${name}_shared(${key}) ELSE pg_catalog.${name}(${key}) END`;
  return {
    sql: `${onPrimary} SELECT (CASE objsubid WHEN 1 THEN ${call('classid::int8 << 32 | objid::int8')} ELSE ${call('classid::int4, objid::int4')} END)::text AS done
FROM pg_catalog.pg_locks WHERE locktype = 'advisory' AND granted AND pid = pg_catalog.pg_backend_pid()`,
  };
}

/** Retakes each advisory lock of the backend at transaction level, so that an unlock cannot free it before the handler's writes commit. */
export const keepLocksUntilEnd: Statement = forEachLock('pg_try_advisory_xact_lock');

/** Finds session-level advisory locks, which `pg_locks` cannot tell from the others, by unlocking: only they return `done = 'true'`. */
export const findSessionLocks: Statement = forEachLock('pg_advisory_unlock');

export const releaseSessionLocks: Statement = { sql: `${onPrimary} SELECT pg_catalog.pg_advisory_unlock_all()` };

/**
 * Whether `result` comes from a `pg_try_advisory_lock` that did not get its lock. Both `pg` and Prisma's adapter return that as the
 * JavaScript value `false`.
 */
export function wasRefused(result: unknown): boolean {
  const { rows = [] } = Object([result].flat().at(-1)) as { readonly rows?: readonly object[] };
  return rows.every((row) => Object.values(row).includes(false));
}
