/** Reads from `pg_locks` whether a timeout is the fault of a locked table. transaction/table-waits.ts says when it is asked. */
import { StoreUnavailableError } from './errors.ts';
import { lockNotAvailable, routineOf, sqlState } from './sql-state.ts';
import type { Row } from './statement.ts';

const queryCanceled = '57014';

/** Selects the locks on this database's tables and indexes that a session waits for, or that block ordinary writes. */
export const selectTableLocks = `SELECT l.pid::pg_catalog.text, l.granted::pg_catalog.text, c.relname::pg_catalog.text AS name
FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_class c ON c.oid = l.relation AND c.relpersistence <> 't'
WHERE l.locktype = 'relation' AND l.database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())
AND (NOT l.granted OR l.mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock'))
ORDER BY l.granted, c.relkind = 'i'`;

/** Whether `lock_timeout`, `statement_timeout` or a cancel request has ended a statement. NOWAIT and RAISE give the same SQLSTATEs. */
export function isInterrupted(error: unknown): boolean {
  const state = sqlState(error);
  return (state === lockNotAvailable || state === queryCanceled) && routineOf(error) === 'ProcessInterrupts';
}

/** Whether `lock_timeout` has struck while Postgres was opening a table that the statement names. Only then does the error point into its text. */
export function showsTableWait(error: unknown): boolean {
  return sqlState(error) === lockNotAvailable && Object(error).position !== undefined;
}

/** Returns a table lock that one of the backends waits for, or `null`. If their IDs are unknown, any backend counts. */
export function lockAwaitedBy(locks: readonly Row[], processIds: readonly unknown[] | null): Row | null {
  return locks.find(({ granted, pid }) => granted === 'false' && (processIds?.includes(Number(pid)) ?? true)) ?? null;
}

/** Returns a table lock that may have held up the backend's statement until a moment ago, or `null`. */
export function suspectedLock(locks: readonly Row[], processId: number | null): Row | null {
  return lockAwaitedBy(locks, [processId]) ?? locks.find(({ pid }) => Number(pid) !== processId) ?? null;
}

/** Returns the outage for a timeout. `lock` is `null` if the table is not known. */
export function lockOutage(lock: Row | null, cause: unknown): StoreUnavailableError {
  const what = lock === null ? 'a table seems to be locked' : `the table "${lock.name}" is locked`;
  return new StoreUnavailableError(
    `the handler has timed out while ${what}, as by a migration; nothing was committed. The event waits, and uses no run. pg_locks shows who holds the lock`,
    { cause },
  );
}
