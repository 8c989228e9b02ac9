import { invalid } from '../model/errors.ts';
import type { PostgresClient } from '../pg/pg-connection.ts';
import type { PostgresPool } from '../pg/pg-database.ts';
import { poolView } from '../pg/pool-view.ts';
import { Attempt } from '../session/attempt.ts';
import { isolationLevels } from '../session/transaction-control.ts';
import { connect, type HandlerClient } from './handler-pools.ts';
import { noTimeouts } from './prisma-timeouts.ts';

/** Returns the connection that Prisma's adapter must use in the current async context, or `null` if it should use its pool. */
export function connectionForPrisma(): PostgresClient | null {
  return (Attempt.scope().prismaConnection?.() ?? null) as PostgresClient | null;
}

/**
 * The pool for Prisma's driver adapter, so that {@link withPrisma} works. All other queries of that Prisma client use `pool` as usual.
 *
 * ```ts
 * const prisma = new PrismaClient({ adapter: new PrismaPg(prismaPool(pool)) });
 * ```
 * @deprecated Use `joined(prisma)` from `sendonce`, and give the adapter your pool as it is.
 */
export function prismaPool<Pool extends PostgresPool>(pool: Pool): Pool {
  return poolView(pool, connectionForPrisma);
}

/** The part of `PrismaClient` that {@link withPrisma} uses. */
export interface PrismaTransactions<Transaction> {
  $transaction<T>(
    work: (transaction: Transaction) => Promise<T>,
    options: { maxWait: number; timeout: number },
  ): Promise<T>;
}

/**
 * Runs `work` with a Prisma transaction client that works in the handler's transaction. The adapter of `prisma` must have been
 * given a {@link prismaPool}. As in any Prisma transaction, queries on `prisma` itself are outside of it.
 *
 * ```ts
 * await withPrisma(prisma, client, (tx) => tx.entry.create({ data }));
 * ```
 * @deprecated Use `joined(prisma)` from `sendonce`, once at start-up, and then query `prisma` itself.
 */
export async function withPrisma<Transaction, T>(
  prisma: PrismaTransactions<Transaction>,
  client: HandlerClient,
  work: (transaction: Transaction) => Promise<T>,
): Promise<T> {
  // `work` runs in an interactive transaction, because Prisma binds that to one connection. Routing single queries by async context would
  // not be safe, since Prisma batches the queries of different callers.
  const connection = connect(client);
  const untaken = [connection];
  const checked = async (transaction: Transaction): Promise<T> => {
    if (untaken.length === 0) return work(confined(transaction as Transaction & object, connection));
    return invalid('prisma', 'its writes would not commit with the key; create it with new PrismaPg(prismaPool(pool))');
  };
  const prismaConnection = (): PostgresClient | null => untaken.pop() ?? null;
  return Attempt.within({ ...Attempt.scope(), prismaConnection }, async () => prisma.$transaction(checked, noTimeouts));
}

type NestedWork = ((transaction: object) => Promise<unknown>) | readonly PromiseLike<unknown>[];

/**
 * Wraps a Prisma transaction client to correct its `$transaction`. Inside a transaction, Prisma runs `$transaction([…])` on another
 * connection, where it would commit apart from the handler's transaction; the wrapper runs it as a nested transaction. The wrapper also
 * applies `isolationLevel`, which Prisma ignores in a nested call.
 */
function confined<Transaction extends object>(transaction: Transaction, connection: PostgresClient): Transaction {
  const $transaction = async (work: NestedWork, options?: { readonly isolationLevel?: string }): Promise<unknown> => {
    const level = isolationLevels.find((known) => known.replace(' ', '') === options?.isolationLevel?.toLowerCase());
    if (level !== undefined) await connection.query(`SET TRANSACTION ISOLATION LEVEL ${level}`);
    const nested = async (inner: object): Promise<unknown> => {
      if (typeof work === 'function') return work(confined(inner, connection));
      const results: unknown[] = [];
      for (const operation of work) results.push(await operation);
      return results;
    };
    return (transaction as PrismaTransactions<object>).$transaction(nested, noTimeouts);
  };
  return new Proxy(transaction, {
    get: (target, name) => (name === '$transaction' ? $transaction : Reflect.get(target, name)),
  });
}
