import { noteJoinedPool } from '../pg/connect-listeners.ts';
import { poolBehind, poolView } from '../pg/pool-view.ts';
import { observePool } from '../pg/pool-watch.ts';
import type { JoinedPool } from './destination.ts';
import { type Address, databaseOf, joinedConnection } from './joined-connection.ts';
import { refusePrismaAdapter } from './joined-prisma.ts';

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
  return poolView(pool, () => joinedConnection(database, poolOf), refusePrismaAdapter);
}
