import { ConfigError } from '@sendonce/producer-core';
import { noTransactionError } from '../model/errors.ts';
import type { Row } from './database.ts';

/**
 * An open transaction: a `pg` client after BEGIN, a PGlite transaction, a deduplication handler's `client`, or what Drizzle, Kysely,
 * TypeORM or Prisma passes to its transaction callback.
 */
export type OutboxClient =
  | { query(sql: string, parameters: string[]): Promise<unknown> }
  | { execute(query: never): unknown }
  | { executeQuery(query: never): Promise<unknown> }
  | { $queryRawUnsafe(sql: string, ...parameters: string[]): PromiseLike<unknown> };

export type Query = (sql: string, parameters: string[]) => Promise<readonly Row[]>;

type Methods = Readonly<Record<string, (...parts: unknown[]) => PromiseLike<unknown>>>;

/** Recognises the library by its methods, so that none has to be installed. */
export function queryOf(client: OutboxClient): Query {
  const send = senderOf((client ?? {}) as Methods);
  return async (sql, parameters) => {
    const result = await send(sql, parameters);
    return Array.isArray(result) ? result : (result as { readonly rows: Row[] }).rows;
  };
}

function senderOf(client: Methods): (sql: string, parameters: string[]) => PromiseLike<unknown> {
  const has = (method: string): boolean => typeof client[method] === 'function';
  // Prisma
  if (has('$queryRawUnsafe')) return (sql, parameters) => client.$queryRawUnsafe!(sql, ...parameters);
  // Kysely
  if (has('executeQuery') && has('selectFrom')) {
    return (sql, parameters) => {
      const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] };
      return client.executeQuery!({ sql, parameters, query, queryId: { queryId: 'sendonce-outbox' } });
    };
  }
  // Drizzle
  if (has('execute') && has('select')) {
    return (sql, params) => client.execute!({ getSQL: () => ({ toQuery: () => ({ sql, params }) }) });
  }
  // pg's Pool, which could also wait for the connection that the caller holds.
  if (typeof client.totalCount === 'number') throw noTransactionError();
  // PGlite itself. After a plain BEGIN, a relay's statements would run in that transaction and see its rows.
  if (has('execProtocol')) throw noTransactionError();
  // pg, PGlite and TypeORM
  if (has('query')) return (sql, parameters) => client.query!(sql, parameters);
  throw new ConfigError(
    'The first argument of outbox.add must be a transaction of pg, PGlite, Drizzle, Kysely, TypeORM or Prisma.',
    ['client'],
  );
}
