import { ConfigError, SendonceError } from '@sendonce/kafka-protocol/common';

export function noTransactionError(): SendonceError {
  return new SendonceError(
    'An open transaction is needed, or the event would not commit with your other writes. Pass the client that ran BEGIN, or the object that your ORM gives its transaction callback, and await the call before the transaction or its savepoint ends. Nothing was written.',
    { code: 'OUTBOX_NO_TRANSACTION' },
  );
}

/**
 * An open transaction: a `pg` client after BEGIN, a PGlite transaction, a handler's `client`, or what Drizzle, Kysely,
 * TypeORM, Prisma, Knex, Sequelize, MikroORM or postgres.js passes to its transaction callback.
 */
export type OutboxClient =
  | { query(sql: string, parameters: string[]): Promise<unknown> }
  | { execute(query: never): unknown }
  | { executeQuery(query: never): Promise<unknown> }
  | { $queryRawUnsafe(sql: string, ...parameters: string[]): PromiseLike<unknown> }
  | { raw(sql: string): unknown }
  | { afterCommit(callback: never): unknown }
  | { getTransactionContext(): unknown }
  | { unsafe(sql: string): unknown };

/** Resolves to the first value of the first row, whatever name the library's settings give its column. */
export type ForeignQuery = (sql: string, parameters: string[]) => Promise<unknown>;

type Methods = Readonly<Record<string, (...parts: unknown[]) => PromiseLike<unknown>>>;

interface KnexTransaction {
  readonly isTransaction?: boolean;
  readonly client: { acquireConnection(): Promise<Methods> };
  readonly parentTransaction?: KnexTransaction;
  isCompleted(): boolean;
}

interface SequelizeConnection {
  readonly uuid?: string;
  query: ForeignQuery;
}

interface SequelizeTransaction {
  readonly id: string;
  readonly finished?: string;
  readonly connection?: SequelizeConnection;
  /** Version 7 has this instead. */
  getConnectionIfExists?(): SequelizeConnection | undefined;
}

/** Recognises the library by its methods, so that none has to be installed. */
export function queryOf(client: OutboxClient): ForeignQuery {
  const send = senderOf((client ?? {}) as Methods);
  return async (sql, parameters) => {
    const result = await send(sql, parameters);
    const rows = Array.isArray(result) ? result : (result as { readonly rows?: unknown[] } | undefined)?.rows;
    const row: unknown = rows?.[0];
    return typeof row === 'object' && row !== null ? Object.values(row)[0] : row;
  };
}

function senderOf(client: Methods): (sql: string, parameters: string[]) => PromiseLike<unknown> {
  const has = (method: string): boolean => typeof client[method] === 'function';
  // MikroORM, whose transaction is one of Kysely or, before version 7, of Knex
  if (has('getTransactionContext')) {
    const transaction: unknown = client.getTransactionContext!();
    if (transaction === undefined || transaction === null) throw noTransactionError();
    return senderOf(transaction as Methods);
  }
  // Prisma
  if (has('$queryRawUnsafe')) return (sql, parameters) => client.$queryRawUnsafe!(sql, ...parameters);
  // Kysely
  if (has('executeQuery') && has('selectFrom')) {
    if (client.isCommitted || client.isRolledBack) throw noTransactionError();
    return (sql, parameters) => {
      const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] };
      return client.executeQuery!({ sql, parameters, query, queryId: { queryId: 'sendonce-outbox' } });
    };
  }
  // Drizzle
  if (has('execute') && has('select')) {
    return (sql, params) => client.execute!({ getSQL: () => ({ toQuery: () => ({ sql, params }) }) });
  }
  // Knex
  if (has('raw') && has('transaction')) {
    const knex = client as unknown as KnexTransaction;
    if (knex.isTransaction !== true) throw noTransactionError();
    return async (sql, parameters) => {
      const connection = await knex.client.acquireConnection();
      // The connection may be in another caller's transaction by now.
      if (hasEnded(knex)) throw noTransactionError();
      return connection.query!(sql, parameters);
    };
  }
  // Sequelize
  if (has('getQueryInterface')) throw noTransactionError();
  if (has('afterCommit') && 'sequelize' in client) {
    const transaction = client as unknown as SequelizeTransaction;
    return (sql, parameters) => {
      const { finished, id, connection = transaction.getConnectionIfExists?.() } = transaction;
      // As above. A nested transaction has its parent's ID, and is not marked as finished with it.
      if (finished !== undefined || connection?.uuid !== id) throw noTransactionError();
      return connection.query(sql, parameters);
    };
  }
  // postgres.js
  if (has('unsafe')) return (sql, parameters) => client.unsafe!(sql, parameters);
  // pg's Pool, which could also wait for the connection that the caller holds.
  if (typeof client.totalCount === 'number') throw noTransactionError();
  // PGlite itself. After a plain BEGIN, a relay's statements would run in that transaction and see its rows.
  if (has('execProtocol')) throw noTransactionError();
  // pg, PGlite and TypeORM
  if (has('query')) return (sql, parameters) => client.query!(sql, parameters);
  throw new ConfigError(
    'The transaction must be one of pg, PGlite, Drizzle, Kysely, TypeORM, Prisma, Knex, Sequelize, MikroORM or postgres.js.',
    ['client'],
  );
}

function hasEnded(transaction: KnexTransaction | undefined): boolean {
  return transaction !== undefined && (transaction.isCompleted() || hasEnded(transaction.parentTransaction));
}
