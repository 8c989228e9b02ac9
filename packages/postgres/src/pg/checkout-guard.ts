import { watchForDeadlock } from '../escape/stalls.ts';
import { type Reaches, refusalOfQuery } from '../escape/statements.ts';
import { onPrimary } from '../model/statement.ts';
import { Run } from '../session/run.ts';
import { refuseQuery } from './refusal.ts';

export interface CheckedOut {
  readonly processID?: unknown;
  readonly readyForQuery?: boolean;
  query(...args: unknown[]): unknown;
  release(...args: unknown[]): unknown;
}

/**
 * Finds whether the backend with the process ID $1 waits for a lock that the querying session holds. $2 is the process ID that the querying
 * session was given when it connected. If $2 is not its real ID, a pooler has made up both IDs. $1 is then ignored, and any backend that
 * waits for the querying session counts.
 */
const waiters = `${onPrimary} SELECT 1 FROM pg_catalog.pg_locks WHERE NOT granted AND (pid = $1 OR pg_catalog.pg_backend_pid() <> $2)
AND pg_catalog.pg_backend_pid() = ANY (pg_catalog.pg_blocking_pids(pid))`;
/** Finds whether the role may run {@link waiters}. A refusal would abort the handler's transaction. */
const maySeeWaiters = `${onPrimary} SELECT 1 WHERE pg_catalog.has_table_privilege('pg_catalog.pg_locks', 'SELECT')
AND pg_catalog.has_function_privilege('pg_catalog.pg_lock_status()', 'EXECUTE')
AND pg_catalog.has_function_privilege('pg_catalog.pg_blocking_pids(int)', 'EXECUTE')`;

/**
 * Watches a second connection that a handler has taken from the pool, until it is released. A write on it is refused, unless
 * `isOnPurpose`. The user is warned of a statement that waits for a lock of the handler's own transaction. The client is patched in place rather than
 * wrapped, because libraries use it as a map key.
 */
export function guardCheckout(run: Run, client: CheckedOut, isOnPurpose: boolean, reaches: Reaches): CheckedOut {
  let last: unknown;
  let isReleased = false;
  // The check runs on the handler's own connection, because blocked statements may be holding all the other connections of the pool.
  const session = run.session!;
  const own = (): CheckedOut => session.link.client as CheckedOut;
  const finds = async (sql: string, values?: unknown[]): Promise<boolean> => {
    if (session.closed || session.busy || session.link.isDetached) return false;
    if (client.readyForQuery !== false || own().readyForQuery !== true) return false;
    return ((await session.link.send!(sql, values)) as { rows: unknown[] }).rows.length > 0;
  };
  const isBlocked = async (): Promise<boolean> =>
    (await finds(maySeeWaiters)) && finds(waiters, [client.processID, own().processID]);
  const { query, release } = client;
  const undo = [
    watchForDeadlock(session, 'its own lock', () => last, isBlocked),
    replace(client, 'query', (...args) => {
      last = args[0];
      const send = (): unknown => query.apply(client, args);
      if (isOnPurpose && Run.joinable() === run) return Run.within({ ...Run.scope(), side: 'outside' }, send);
      const refusal = isReleased ? null : refusalOfQuery(last, reaches);
      return refusal === null ? send() : refuseQuery(refusal, args);
    }),
    replace(client, 'release', (...args) => {
      for (const step of undo.splice(0)) step();
      // If the application has wrapped our `query` patch, the patch could not be removed above. This flag keeps it from refusing the
      // writes of the connection's next user.
      isReleased = true;
      return release.apply(client, args);
    }),
  ];
  return client;
}

/** Replaces a method of the client, and returns a function that restores the original unless the method was replaced again since. */
function replace(client: CheckedOut, name: 'query' | 'release', method: CheckedOut['query']): () => void {
  const own = Object.getOwnPropertyDescriptor(client, name);
  Reflect.set(client, name, method);
  return () => {
    if (client[name] !== method) return;
    if (own === undefined) Reflect.deleteProperty(client, name);
    else Reflect.defineProperty(client, name, own);
  };
}
