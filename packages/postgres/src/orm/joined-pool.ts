import { invalid } from '../model/errors.ts';
import { noteJoinedPool } from '../pg/joined-pools.ts';
import type { PostgresClient } from '../pg/pg-connection.ts';
import { poolBehind, poolView } from '../pg/pool-view.ts';
import { observePool } from '../pg/pool-watch.ts';
import type { JoinedPool } from './destination.ts';
import { type Address, databaseOf, joinedConnection } from './joined-connection.ts';
import { refusePrismaAdapter } from './joined-prisma.ts';

const needsJoinedPrisma =
  'Prisma 8 cannot use a joined pool, because one dropped connection would fail every later handler. Create the client with joinedPrisma(pool, (pg) => postgres({ contract, pg }))';

/** Whether the value is `pg`'s pool or a wrapper around it. A single client has the same methods, but also `escapeLiteral`. */
export function isPool(value: unknown): value is object {
  const has = (method: string): boolean => typeof (value as Record<string, unknown> | null)?.[method] === 'function';
  return has('connect') && has('query') && !has('escapeLiteral');
}

/** Returns a view of the pool whose statements run in the caller's transaction, if there is one. The pool itself does not join. */
export function joinedPool<Pool extends object>(pool: Pool): Pool {
  const database = databaseOf((pool as { readonly options?: Address }).options);
  const behind = poolBehind(pool) as Pool & JoinedPool;
  const poolOf = (): JoinedPool => behind;
  observePool(behind);
  noteJoinedPool(behind);
  // Prisma 8 would hide an error from its call of `on` behind one of its own, so the view refuses connections instead.
  let servesPrisma8 = false;
  const take = (): PostgresClient | null =>
    servesPrisma8 ? invalid('joined', needsJoinedPrisma) : joinedConnection(database, poolOf);
  return poolView(pool, take, (args) => {
    refusePrismaAdapter(args);
    servesPrisma8 ||= isPrisma8Listener(args);
  });
}

/** Recognises the `release` listener that Prisma 8 adds to its pool before its first query, by the listener's source. */
function isPrisma8Listener([event, listener]: readonly unknown[]): boolean {
  return event === 'release' && /#lastUsed\.set\(\w+, ?\w+\.now\(\)\)/.test(String(listener));
}
