/**
 * Gives the handler's connection to a library that normally opens its own: Sequelize, pg-promise or Knex.
 *
 * Such a library treats a connection as its property. It stores its state there, such as a transaction's ID, and expects the type parsers with
 * which it would have opened it. But the real connection belongs to the client's pool, and all of a handler's transactions share it. So each
 * checkout is an object of its own, which keeps what the library writes on it. `joinedConnection` passes the library's parsers.
 */
import type { Method } from '../escape/intercept-methods.ts';
import type { PostgresClient } from '../pg/pg-connection.ts';
import type { QueryConfig } from '../pg/query-config.ts';
import { callBack } from '../pg/refusal.ts';
import { Run } from '../session/run.ts';
import type { JoinedPool } from './destination.ts';
import { type Address, databaseOf, joinedConnection } from './joined-connection.ts';

/** What an adapter knows of a library's own pool. Its members are read at each checkout, since a library may learn its settings late. */
export interface LibraryPool extends JoinedPool {
  readonly setsUpSessions: true;
  /** The options with which the library creates a `pg` client. */
  readonly options: Address & { readonly options?: unknown; readonly types?: unknown };
}

const libraryConnections = new WeakSet<object>();

/** Whether the connection is from {@link libraryConnection}, so that it must not be returned to the library's pool. */
export function isLibraryConnection(connection: object): boolean {
  return libraryConnections.has(connection);
}

/** Returns a connection in the caller's transaction, with the properties of `state`, or `null` if the caller is in no transaction. */
export function libraryConnection(pool: LibraryPool, state: object = {}): PostgresClient | null {
  if (Run.joinable() === null) return null;
  const shared = joinedConnection(databaseOf(pool.options), () => pool)!;
  const query = queryWith.bind(null, shared.query as Method);
  // The transaction handles a lost connection. The library's listener would look for its state on the real connection, and throw.
  const unlessError =
    (method: string): Method =>
    (event, listener) => {
      if (event !== 'error') Reflect.get(shared, method).call(shared, event, listener);
      return connection;
    };
  const own: object = { ...state, query, on: unlessError('on'), removeListener: unlessError('removeListener') };
  const connection = new Proxy(own, { get: (_, name) => Reflect.get(Object.hasOwn(own, name) ? own : shared, name) });
  libraryConnections.add(connection);
  return connection as PostgresClient;
}

function queryWith(send: Method, given: string | QueryConfig, ...rest: unknown[]): unknown {
  if (typeof given !== 'string' && given.submit !== undefined) return send(given, ...rest);
  // `pg` leaves its callback on a config object, and pg-promise reuses that object for a prepared statement.
  const config = typeof given === 'string' ? given : { ...given, callback: undefined };
  const callback = rest.find((each) => typeof each === 'function');
  // The callback is not passed on, because a connection on PGlite takes none.
  const result = send(config, rest[0] === callback ? undefined : rest[0]) as Promise<unknown>;
  return callback === undefined ? result : callBack(result, callback);
}
