import { reportingWrite, watchForOwnLock } from '../escape/statements.ts';
import { onPrimary } from '../model/statement.ts';
import type { Attempt } from '../session/attempt.ts';

export interface CheckedOut {
  readonly processID?: unknown;
  readonly readyForQuery?: boolean;
  query(...args: unknown[]): unknown;
  release(...args: unknown[]): unknown;
}

/**
 * Finds whether the backend $1 waits for a lock that this session holds. $2 is the process ID that this session was given when it
 * connected. If that is not its real one, a pooler has made up both IDs, and any session that waits for this one counts.
 */
const waiters = `${onPrimary} SELECT 1 FROM pg_catalog.pg_locks WHERE NOT granted AND (pid = $1 OR pg_catalog.pg_backend_pid() <> $2)
AND pg_catalog.pg_backend_pid() = ANY (pg_catalog.pg_blocking_pids(pid))`;

/**
 * Watches a connection that an attempt's code has taken from the pool, until it is released. A write on it is reported, unless
 * `isOnPurpose`, and so is a wait for the attempt's own lock. The client is patched in place rather than wrapped, because libraries use it
 * as a map key.
 */
export function watchCheckout(attempt: Attempt, client: CheckedOut, isOnPurpose: boolean): CheckedOut {
  let last: unknown;
  // The check runs on the attempt's own connection, because blocked statements may be holding all the others in the pool.
  const isBlocked = async (): Promise<boolean> => {
    const own = attempt.session!.link.client as CheckedOut;
    if (client.readyForQuery !== false || own.readyForQuery !== true) return false;
    return ((await own.query(waiters, [client.processID, own.processID])) as { rows: unknown[] }).rows.length > 0;
  };
  const { query, release } = client;
  const undo = [
    watchForOwnLock(attempt, 'own-lock', () => last, isBlocked),
    replace(client, 'query', (...args) => {
      last = args[0];
      const send = (): unknown => query.apply(client, args);
      return isOnPurpose ? send() : reportingWrite(attempt, last, send);
    }),
    replace(client, 'release', (...args) => {
      for (const step of undo.splice(0)) step();
      // If the application has wrapped our `query`, it could not be removed above, so it must at least stop reporting.
      isOnPurpose = true;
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
