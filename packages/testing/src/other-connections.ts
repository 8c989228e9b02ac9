/**
 * A client sees a handler's write outside its transaction only on its own pool. Knex, TypeORM and Sequelize open their own connections, so if
 * one of them is not joined, production cannot know. A test bed can: it watches `query` on the class that all of `pg`'s connections share,
 * and shows the client each statement that a handler sends on another connection to the handler's own database.
 *
 * @limit Test bed: it misses a handler's write inside an SQL function, in another database, and through postgres.js or a second copy of `pg`.
 * Set `rerunHandlers`, and assert that each effect happened once.
 */
import { sharedByCopies, watchMethod } from '@sendonce/kafka-protocol/common';
import { Attempt, observePool } from '@sendonce/postgres';
import type { Client, Pool } from 'pg';
import { loadPg } from './pg.ts';

type Query = (...args: unknown[]) => unknown;

/** The clients' pools and their connections, which the clients watch themselves. */
const watched = sharedByCopies('watched by test beds', new WeakSet<object>());
/** The connections on which a handler has begun a transaction in `outside()`, whose later statements need no `outside()` of their own. */
const begunOutside = new WeakMap<Client, Attempt>();

/** Copies of this package share one watch, so that a statement is shown once. */
const watchPrototype = sharedByCopies('watch of test beds', (prototype: object) =>
  watchMethod(prototype, 'query', watchedQuery),
);

/** Watches the other connections during handlers that run on this pool, until the returned function is called. */
export function watchOtherConnections(pool: Pool): () => void {
  if (!watched.has(pool)) pool.on('acquire', (connection) => watched.add(connection));
  watched.add(pool);
  return watchPrototype(loadPg().Client.prototype);
}

function watchedQuery(query: Query, connection: Client, args: unknown[]): unknown {
  const attempt = watched.has(connection) ? null : Attempt.observed();
  const own: Client = Object(attempt?.session?.link.client);
  if (!watched.has(own) || own.database !== connection.database || isOnPurpose(attempt!, connection, args[0]))
    return query.apply(connection, args);
  const asPool = { query: (...given: unknown[]): unknown => query.apply(connection, given) };
  observePool(asPool);
  return asPool.query(...args);
}

function isOnPurpose(attempt: Attempt, connection: Client, query: unknown): boolean {
  const text = String(Object(query).text ?? query);
  if (!Attempt.expectsTransaction && /^\s*(begin|start\s+transaction)\b/i.test(text))
    begunOutside.set(connection, attempt);
  if (/^\s*(commit|rollback)\s*;?\s*$/i.test(text)) begunOutside.delete(connection);
  return begunOutside.get(connection) === attempt;
}
