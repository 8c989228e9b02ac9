import { reportingWrite, watchForOwnLock } from '../escape/statements.ts';
import { onPrimary } from '../model/statement.ts';
import type { Attempt } from '../session/attempt.ts';

export interface CheckedOut {
  readonly processID?: unknown;
  readonly readyForQuery?: boolean;
  query(...args: unknown[]): unknown;
  release(...args: unknown[]): unknown;
}

/** A pooler makes up process IDs. Behind one, any session that waits for this one counts. */
const waiters = `${onPrimary} SELECT 1 FROM pg_catalog.pg_locks WHERE NOT granted AND (pid = $1 OR pg_catalog.pg_backend_pid() <> $2)
AND pg_catalog.pg_backend_pid() = ANY (pg_catalog.pg_blocking_pids(pid))`;

/** Watches a connection that an attempt has taken from the pool, until its release. It stays the same object, which libraries use as a key. */
export function watchCheckout(attempt: Attempt, client: CheckedOut, isOnPurpose: boolean): CheckedOut {
  let last: unknown;
  // Asked on the attempt's own connection, because blocked statements may hold the rest of the pool.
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
      // The application may have wrapped our `query` for good.
      isOnPurpose = true;
      return release.apply(client, args);
    }),
  ];
  return client;
}

/** Returns how to undo it. */
function replace(client: CheckedOut, name: 'query' | 'release', method: CheckedOut['query']): () => void {
  const own = Object.getOwnPropertyDescriptor(client, name);
  Reflect.set(client, name, method);
  return () => {
    if (client[name] !== method) return;
    if (own === undefined) Reflect.deleteProperty(client, name);
    else Reflect.defineProperty(client, name, own);
  };
}
