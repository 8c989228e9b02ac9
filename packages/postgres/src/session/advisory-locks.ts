/**
 * Makes session-level advisory locks last exactly as long as the handler's transaction.
 *
 * Code that writes between `pg_advisory_lock` and `pg_advisory_unlock` expects its write to be committed before the unlock. In a handler
 * the write commits later, so the lock's next holder would read the old value. Before each unlock we therefore take every lock that the
 * backend holds once more, as a transaction-level lock. The handler's unlock may also fail or be missing, so the request that commits or
 * rolls back releases any session-level locks that are left.
 */
import { onPrimary, type Statement } from '../model/statement.ts';

const take = (key: string): string =>
  `CASE mode WHEN 'ShareLock' THEN pg_catalog.pg_try_advisory_xact_lock_shared(${key}) ELSE pg_catalog.pg_try_advisory_xact_lock(${key}) END`;

/** Takes every advisory lock that the backend holds once more, as a lock that lasts until the transaction ends. */
export const keepLocksUntilEnd: Statement = {
  sql: `${onPrimary} SELECT CASE objsubid WHEN 1 THEN ${take('classid::int8 << 32 | objid::int8')} ELSE ${take('classid::int4, objid::int4')} END
FROM pg_catalog.pg_locks WHERE locktype = 'advisory' AND granted AND pid = pg_catalog.pg_backend_pid()`,
};

export const releaseSessionLocks: Statement = { sql: `${onPrimary} SELECT pg_catalog.pg_advisory_unlock_all()` };

/**
 * Whether `result` comes from a `pg_try_advisory_lock` that did not get its lock. Both `pg` and Prisma's adapter return that as the
 * JavaScript value `false`.
 */
export function wasRefused(result: unknown): boolean {
  const { rows = [] } = Object([result].flat().at(-1)) as { readonly rows?: readonly object[] };
  return rows.every((row) => Object.values(row).includes(false));
}
