/**
 * A client sees a handler's write outside its transaction only on its own pool. Knex, TypeORM and Sequelize open their own connections, so if
 * one of them is not joined, production cannot know. A test bed can: it watches `query` on the class that all of `pg`'s connections share,
 * and shows the client each statement that a handler sends on another connection to the handler's own database.
 *
 * The async context tells whose statement it is, but `pg` calls back in the context of whoever freed or opened the connection. So callbacks
 * are bound to their caller's scope. A pool's `query` is shown at once, since its handler may have ended by the time it gets a connection.
 *
 * @limit Test bed: The bed misses a write that begins after its handler has ended, as from a timer or `forEach(async …)`, unless the pool or
 * ORM is joined. It cannot tell such a write from the correct one of a queue that the handler has started.
 * Wrap the pool or ORM in `joined`, which refuses late work.
 *
 * @limit Test bed: A queue of your own may run a route's write in a running handler's async context, where the bed reports it as a mistake.
 * Wrap each job in `AsyncResource.bind()`.
 *
 * @limit Test bed: The bed misses a write outside a handler's transaction if it happens in an SQL function, in another database, or through
 * postgres.js or a second copy of `pg`. Set `rerunHandlers`, and assert that each effect happened once.
 */
import { sharedByCopies, watchMethod } from '@sendonce/foundation';
import { Attempt, observePool } from '@sendonce/postgres';
import type { Client, Pool } from 'pg';
import { loadPg, type PoolClass } from './pg.ts';

type Query = (...args: unknown[]) => unknown;

/** The clients' pools and their connections, which the clients watch themselves. */
const watched = sharedByCopies('watched by test beds', new WeakSet<object>());
/** The connections on which a handler has begun a transaction in `outside()`, whose later statements need no `outside()` of their own. */
const begunOutside = new WeakMap<Client, Attempt>();

/** Copies of this package share one watch, so that a statement is shown once. */
const watchPg = sharedByCopies('watch of test beds', (pg: ReturnType<typeof loadPg>) => {
  // The class that `pg` exports inherits its methods from that of `pg-pool`.
  const pools: object = Object.getPrototypeOf(pg.Pool.prototype);
  const ends = [
    watchMethod(pg.Client.prototype, 'query', watchedQuery),
    watchMethod(pools, 'query', watchedPoolQuery),
    watchMethod(pools, 'connect', watchedConnect),
  ];
  return (): void => {
    for (const end of ends) end();
  };
});

/** Watches the other connections during handlers that run on this pool, until the returned function is called. */
export function watchOtherConnections(pool: Pool): () => void {
  if (!watched.has(pool)) pool.on('acquire', (connection) => watched.add(connection));
  watched.add(pool);
  return watchPg(loadPg());
}

function watchedConnect(connect: Query, pool: Pool, args: unknown[]): unknown {
  return connect.apply(pool, watched.has(pool) ? args : inCallerScope(args));
}

function watchedPoolQuery(query: Query, pool: Pool & PoolClass, args: unknown[]): unknown {
  const isShown = !watched.has(pool) && isHandlersDatabase(() => new pool.Client(pool.options).database);
  return isShown ? show(query, pool, args) : query.apply(pool, args);
}

function watchedQuery(query: Query, connection: Client, args: unknown[]): unknown {
  if (watched.has(connection)) return query.apply(connection, args);
  const isShown =
    isHandlersDatabase(() => connection.database) && !isOnPurpose(Attempt.observed()!, connection, args[0]);
  return isShown ? show(query, connection, inCallerScope(args)) : query.apply(connection, inCallerScope(args));
}

/** Whether the caller is a running handler of a test bed's client, and `name` returns the name of its database. */
function isHandlersDatabase(name: () => string | undefined): boolean {
  const own: Client = Object(Attempt.observed()?.session?.link.client);
  return watched.has(own) && own.database === name();
}

/** Sends a statement in such a way that the handler's client sees it. */
function show(query: Query, target: object, args: unknown[]): unknown {
  const asPool = { query: (...given: unknown[]): unknown => query.apply(target, given) };
  observePool(asPool);
  return asPool.query(...args);
}

function inCallerScope(args: unknown[]): unknown[] {
  const [callback, scope] = [args.at(-1), Attempt.scope()];
  if (typeof callback !== 'function') return args;
  return args.with(-1, (...results: unknown[]) => Attempt.within(scope, () => callback(...results)));
}

function isOnPurpose(attempt: Attempt, connection: Client, query: unknown): boolean {
  const text = String(Object(query).text ?? query);
  if (!Attempt.expectsTransaction && /^\s*(begin|start\s+transaction)\b/i.test(text))
    begunOutside.set(connection, attempt);
  if (/^\s*(commit|rollback)\s*;?\s*$/i.test(text)) begunOutside.delete(connection);
  return begunOutside.get(connection) === attempt;
}
