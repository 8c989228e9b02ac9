import type { EventEmitter } from 'node:events';
import { invalid } from '../model/errors.ts';
import type { PostgresClient } from '../pg/pg-connection.ts';
import { connectKey } from '../session/session-use.ts';

/** The `client` of a handler, on Postgres or PGlite. */
export interface HandlerClient {
  query(sql: string, parameters?: never[]): Promise<unknown>;
}

/** Returns another client in the handler's transaction. A library sees a separate connection, but it is really the handler's connection. */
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

/**
 * The type of a {@link TransactionPool} when the handler's client is not typed as a `pg` client. It is accepted where a library asks for
 * `pg`'s pool, without depending on `pg`'s types, which are optional.
 */
export interface CompatiblePool extends EventEmitter, Readonly<Record<UnusedPoolMember, never>> {
  connect<Connection = PostgresClient>(): Promise<Connection>;
  query<Result = Promise<{ readonly rows: unknown[] }>>(query: unknown, values?: unknown): Result;
  end(): Promise<void>;
}

/** The class name must contain "Pool", because that is how Drizzle recognises a pool. */
class HandlerPool {
  readonly options = {};
  readonly connect: () => Promise<PostgresClient>;

  constructor(client: HandlerClient) {
    this.connect = async () => connect(client);
  }
}

/**
 * Presents the handler's client as a pool, for Drizzle, Kysely and other libraries that take `pg`'s pool. Whatever they send commits
 * together with the message's deduplication key, and their transactions become savepoints. The result looks like `pg`'s pool on PGlite too.
 *
 * ```ts
 * const db = drizzle({ client: transactionPool(client) });
 * const db = new Kysely<Tables>({ dialect: new PostgresDialect({ pool: transactionPool(client) }) });
 * ```
 * @deprecated Pass your library's object to `joined` from `sendonce`, once at start-up.
 */
export function transactionPool<Client extends PostgresClient>(client: Client): TransactionPool<Client>;
/** @deprecated Pass your library's object to `joined` from `sendonce`, once at start-up. */
export function transactionPool(client: HandlerClient): CompatiblePool;
export function transactionPool(client: HandlerClient): object {
  const connection = connect(client);
  // With `pg`, `pool.query` uses the handler's own client, so after a BEGIN on that client its queries belong to that nested transaction.
  const direct = 'release' in client ? client : connection;
  return new Proxy(new HandlerPool(client), {
    // Drizzle 1 treats the argument of `drizzle(pool)` as options, and would open a pool of its own if `client` were missing.
    get: (target, name, pool) => (name === 'client' ? pool : Reflect.get(name in target ? target : direct, name)),
  });
}
