import { invalid } from '../model/errors.ts';
import type { PostgresPool } from '../pg/pg-database.ts';
import { poolBehind, poolView } from '../pg/pool-view.ts';
import { observePool } from '../pg/pool-watch.ts';
import { Attempt } from '../session/attempt.ts';
import type { JoinedPool } from './destination.ts';
import { type Address, databaseOf, joinedConnection } from './joined-connection.ts';
import { joinPrisma, refusePrismaAdapter } from './joined-prisma.ts';
import { joinTypeorm } from './typeorm.ts';

/**
 * Makes a `pg` pool, a TypeORM `DataSource` or a `PrismaClient` work in the transaction of the running handler or `sendonce.transaction`, where
 * its own transactions become savepoints. Elsewhere it works as before. A data source or Prisma client is changed in place, so that its
 * repositories and extensions join too. Of a pool, only the result joins.
 *
 * ```ts
 * const db = drizzle({ client: joined(pool) });
 * ```
 * @throws {ConfigError} for any other object.
 */
export function joined<Database extends PostgresPool | { createQueryRunner(): unknown } | { $connect(): unknown }>(
  database: Database,
): Database {
  const has = (method: string): boolean => typeof (database as Record<string, unknown> | null)?.[method] === 'function';
  if (has('$connect')) joinPrisma(database);
  else if (has('createQueryRunner')) joinTypeorm(database);
  else if (has('connect') && has('query') && !has('escapeLiteral')) return joinedPool(database);
  else
    invalid('joined', "takes pg's Pool, a TypeORM DataSource or a PrismaClient. Give Drizzle or Kysely a joined pool");
  return database;
}

function joinedPool<Pool extends object>(pool: Pool): Pool {
  const database = databaseOf((pool as { readonly options?: Address }).options);
  const behind = poolBehind(pool) as Pool & JoinedPool;
  const poolOf = (): JoinedPool => behind;
  observePool(behind);
  return poolView(pool, () => joinedConnection(database, poolOf), refusePrismaAdapter);
}

/**
 * Runs `work` outside the transaction of the running handler or `sendonce.transaction`, without a warning. What it writes stays after a
 * rollback, and is written again if the handler runs again. It may outlive the handler.
 */
export async function outside<T>(work: () => T): Promise<Awaited<T>> {
  if (typeof work !== 'function') invalid('outside', 'takes a function, as in outside(() => pool.query(sql))');
  // Awaited inside, since an ORM's lazy query starts only then.
  return await Attempt.within({ ...Attempt.scope(), side: 'outside' }, async () => await work());
}
