import { EventEmitter } from 'node:events';
import type { PostgresClient } from '../pg/pg-connection.ts';
import type { QueryConfig } from '../pg/query-config.ts';
import { interceptorOf } from '../session/interception.ts';

type Callback = (error: unknown, rows?: readonly unknown[]) => void;

/** Wraps a connection in a handler's transaction for Prisma 8. The result keeps its listeners to itself, and has no socket to destroy. */
export function prisma8Client(connection: PostgresClient): PostgresClient {
  const shared = connection as PostgresClient & EventEmitter;
  const send = shared.query.bind(shared) as (...args: unknown[]) => Promise<unknown>;
  const client = new EventEmitter();
  let onEnd: (() => void) | null = null;
  let isInTransaction = false;
  const query = (given: string | QueryConfig, ...rest: unknown[]): unknown => {
    if (typeof given === 'string') {
      if (/^(?:BEGIN\b|COMMIT$|ROLLBACK$)/.test(given)) isInTransaction = given.startsWith('BEGIN');
    } else if (setsIsoDates(given)) {
      // A changed setting would stop the consumer from sharing transactions, so the style is set only if it differs.
      return hasIsoDates(connection).then((isSet) => (isSet ? { rows: [] } : send(given)));
    } else if (given.submit !== undefined) {
      // With its `cursor` option, Prisma also sends the statement of a `publish` as a cursor, which the session would not intercept.
      if (interceptorOf(given.values) !== undefined) return emptyCursor(send(given.text, given.values));
      if (onEnd === null) {
        // Without this event, Prisma would wait for ever to close a cursor whose connection is lost.
        onEnd = () => client.emit('end');
        shared.on('end', onEnd);
      }
    }
    return send(given, ...rest);
  };
  const release = (error?: unknown): void => {
    if (onEnd !== null) shared.removeListener('end', onEnd);
    // A pool closes a client that is released with an error, which is how Prisma rolls back after its `timeout`.
    if (error && isInTransaction) void send('ROLLBACK').catch(() => {});
  };
  return Object.assign(client, { query, release }) as PostgresClient;
}

/** Whether this is the statement that Prisma sends first on each client. */
function setsIsoDates({ text, values }: QueryConfig): boolean {
  return text === 'SELECT set_config($1, $2, false)' && String(values) === 'DateStyle,ISO';
}

async function hasIsoDates(connection: PostgresClient): Promise<boolean> {
  const result = await connection.query("SELECT pg_catalog.current_setting('DateStyle') AS style");
  const [row] = (result as { readonly rows: readonly { readonly style: string }[] }).rows;
  return String(row?.style).startsWith('ISO');
}

/** Stands in for the `pg-cursor` cursor of a statement that returns no rows. */
function emptyCursor(statement: Promise<unknown>): object {
  return {
    read: (_: number, callback: Callback) => void statement.then(() => callback(null, []), callback),
    close: (callback: Callback) => callback(null),
  };
}
