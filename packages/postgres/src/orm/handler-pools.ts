import type { EventEmitter } from 'node:events';
import { invalid } from '../model/errors.ts';
import type { PostgresClient } from '../pg/pg-connection.ts';
import { connectKey } from '../session/session-use.ts';

/** The `client` of a handler, on Postgres or PGlite. */
export interface HandlerClient {
  query(sql: string, parameters?: never[]): Promise<unknown>;
}

/** A further connection in the handler's transaction. */
export function connect(client: HandlerClient): PostgresClient {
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
