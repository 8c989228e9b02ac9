import { AsyncLocalStorage } from 'node:async_hooks';
import type { EventEmitter } from 'node:events';
import { invalid } from '../model/errors.ts';
import type { PostgresClient } from '../pg/pg-connection.ts';
import type { PostgresPool } from '../pg/pg-database.ts';
import { connectKey } from '../session/handler-session.ts';
import { isolationLevels } from '../session/transaction-control.ts';

/** The `client` of a handler, on Postgres or PGlite. */
export interface HandlerClient {
  query(sql: string, parameters?: never[]): Promise<unknown>;
}

/** A further connection in the handler's transaction. */
function connect(client: HandlerClient): PostgresClient {
  const method = (client as { readonly [connectKey]?: () => PostgresClient } | undefined)?.[connectKey];
  return (
    method?.() ?? invalid('client', 'must be the client that a handler gets from postgresStore() or pgliteStore()')
  );
}

/** A pool whose connections are all in one handler's transaction. It can also be queried, as `pg`'s pool can. */
export type TransactionPool<Client> = { connect(): Promise<Client>; end(): Promise<void>; options: object } & Client;

/** Members that the type of `pg`'s pool requires, and that no ORM reads. */
type UnusedPoolMember = 'totalCount' | 'idleCount' | 'waitingCount' | 'expiredCount' | 'ending' | 'ended' | 'options';

/** A {@link TransactionPool} for a client that is not typed as `pg`'s. It fits where a library asks for `pg`'s pool, whose types are optional. */
export interface CompatiblePool extends EventEmitter, Readonly<Record<UnusedPoolMember, never>> {
  connect<Connection = PostgresClient>(): Promise<Connection>;
  query<Result = Promise<{ readonly rows: unknown[] }>>(query: unknown, values?: unknown): Result;
  end(): Promise<void>;
}

/** Drizzle recognises a pool by the word in its class name. */
class HandlerPool {
  readonly options = {};
  readonly connect: () => Promise<PostgresClient>;

  constructor(client: HandlerClient) {
    this.connect = async () => connect(client);
  }
}

/**
 * The handler's client as a pool, for Drizzle, Kysely and other libraries that take `pg`'s pool. Whatever they send commits with the
 * key, and their transactions become savepoints. On PGlite it is such a pool too.
 *
 * ```ts
 * const db = drizzle({ client: transactionPool(client) });
 * const db = new Kysely<Tables>({ dialect: new PostgresDialect({ pool: transactionPool(client) }) });
 * ```
 */
export function transactionPool<Client extends PostgresClient>(client: Client): TransactionPool<Client>;
export function transactionPool(client: HandlerClient): CompatiblePool;
export function transactionPool(client: HandlerClient): object {
  const connection = connect(client);
  // With `pg`, a statement on the pool belongs to a transaction that the handler began on its client.
  const direct = 'release' in client ? client : connection;
  return new Proxy(new HandlerPool(client), {
    // Drizzle 1 reads `drizzle(pool)` as options, and would open a pool of its own without `client`.
    get: (target, name, pool) => (name === 'client' ? pool : Reflect.get(name in target ? target : direct, name)),
  });
}

/** The part of TypeORM's `DataSource` that is used. */
export interface TypeormDataSource<Manager> {
  createQueryRunner(): { readonly manager: Manager; connect(): Promise<unknown> };
}

/**
 * An `EntityManager` of the data source that works in the handler's transaction. It needs no release.
 *
 * ```ts
 * await typeormManager(dataSource, client).save(entry);
 * ```
 */
export function typeormManager<Manager>(dataSource: TypeormDataSource<Manager>, client: HandlerClient): Manager {
  const connection = connect(client);
  const runner = dataSource.createQueryRunner();
  runner.connect = async () => connection;
  return runner.manager;
}

/** The connection for the Prisma transaction that is starting; `null` once it has been taken. */
const starting = new AsyncLocalStorage<{ connection: PostgresClient | null }>();

/**
 * The pool for Prisma's driver adapter, so that {@link withPrisma} works. All other queries of that Prisma client use `pool` as usual.
 *
 * ```ts
 * const prisma = new PrismaClient({ adapter: new PrismaPg(prismaPool(pool)) });
 * ```
 */
export function prismaPool<Pool extends PostgresPool>(pool: Pool): Pool {
  const take = (...args: []): Promise<PostgresClient> => {
    const start = starting.getStore();
    if (!start?.connection) return pool.connect(...args);
    const { connection } = start;
    start.connection = null;
    return Promise.resolve(connection);
  };
  return new Proxy(pool, {
    get(target, name) {
      if (name === 'connect') return take;
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' && name !== 'constructor' ? value.bind(target) : value;
    },
  });
}

/** The part of `PrismaClient` that is used. */
export interface PrismaTransactions<Transaction> {
  $transaction<T>(
    work: (transaction: Transaction) => Promise<T>,
    options: { maxWait: number; timeout: number },
  ): Promise<T>;
}

/** The longest delay that a timer can have: `maxTransactionMs` limits the transaction, and Prisma need not. */
const noTimeouts = { maxWait: 2 ** 31 - 1, timeout: 2 ** 31 - 1 };

/**
 * Runs `work` with a Prisma transaction client that works in the handler's transaction. The adapter of `prisma` must have been
 * given a {@link prismaPool}. As in any Prisma transaction, queries on `prisma` itself are outside of it.
 *
 * ```ts
 * await withPrisma(prisma, client, (tx) => tx.entry.create({ data }));
 * ```
 */
export async function withPrisma<Transaction, T>(
  prisma: PrismaTransactions<Transaction>,
  client: HandlerClient,
  work: (transaction: Transaction) => Promise<T>,
): Promise<T> {
  // An interactive transaction is bound to its connection. Routing single queries by async context would not be safe, since Prisma
  // batches the queries of different callers.
  const connection = connect(client);
  const start: { connection: PostgresClient | null } = { connection };
  const checked = async (transaction: Transaction): Promise<T> => {
    if (start.connection === null) return work(confined(transaction as Transaction & object, connection));
    return invalid('prisma', 'its writes would not commit with the key; create it with new PrismaPg(prismaPool(pool))');
  };
  return starting.run(start, async () => prisma.$transaction(checked, noTimeouts));
}

type NestedWork = ((transaction: object) => Promise<unknown>) | readonly PromiseLike<unknown>[];

/**
 * Inside a transaction, Prisma runs `$transaction([…])` on another connection, where it would commit without the key, and it ignores
 * `isolationLevel`. This makes the first a nested transaction and applies the second.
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
