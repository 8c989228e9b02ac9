import type { MessageContext } from '@sendonce/consumer';
import type { LeaseBatchContext, LeaseContext } from '@sendonce/consumer-dedup';
import type { AddOptions, OutboxClient } from '@sendonce/outbox';
import type { Call } from './call.ts';
import type { OutgoingEvents } from './event.ts';

/** Where a client's consumers keep their deduplication keys. */
export type KeyStore = 'postgres' | 'redis' | 'none';

/** What the clients of `pg` and PGlite have in common, for code that runs on both. */
export interface SqlClient {
  query<Row extends object = Record<string, unknown>>(
    sql: string,
    parameters?: unknown[],
  ): Promise<{ rows: Row[]; rowCount?: number | null | undefined }>;
}

export interface PublishOptions {
  /**
   * An open transaction of pg, PGlite, Drizzle, Kysely, TypeORM, Prisma, Knex, Sequelize, pg-promise, MikroORM or postgres.js. The events
   * are published if and only if it commits. Outside a handler, `publish` is in your ORM's transaction only if you pass that here.
   * @defaultValue the transaction of the running handler or `transaction` function, or else a new one
   */
  readonly transaction?: OutboxClient | undefined;
  /**
   * In `handleBatch`, the message that caused the events, or an array with one message for each event. An event's idempotency key is
   * derived from its message.
   * @defaultValue the message being handled
   */
  readonly message?: AddOptions['message'];
}

/**
 * Publishes events. With `postgres` they go through the outbox, and the promise resolves when they are written there; otherwise, when Kafka has
 * acknowledged them.
 */
export type Publish = (events: OutgoingEvents, options?: PublishOptions) => Promise<void>;

export type CancelOptions = Pick<PublishOptions, 'transaction'>;

/**
 * Removes the delayed event with this key. Resolves to `true` if it was still pending, and to `false` if there is none or it is being
 * published. Needs `postgres`.
 */
export type Cancel = (idempotencyKey: string, options?: CancelOptions) => Promise<boolean>;

/** The argument of the function that is passed to `transaction`. */
export interface TransactionContext<Sql = SqlClient> {
  /** The transaction's SQL client. What you write through it commits together with the events. */
  readonly client: Sql;
  /**
   * Publishes events. In a Postgres transaction, they are sent if and only if it commits.
   * @example
   * ```ts
   * await publish({ topic: 'invoices', key: 'order-1', value: { order: 'order-1' } });
   * ```
   */
  readonly publish: Publish;
  readonly cancel: Cancel;
}

/** A handler's second argument. */
export type HandlerContext<Sql = SqlClient, Store extends KeyStore = 'postgres', Lease = LeaseContext> = CommonContext<
  Sql,
  Store,
  Lease
> & {
  /**
   * Calls an external service, before the handler's first write. With Postgres, a rerun of the handler gets the recorded result.
   * @example
   * ```ts
   * const charge = await call('charge', ({ fetchJson }) =>
   *   fetchJson('https://payments.example.com/charges', { body: { amount: 20 } }),
   * );
   * ```
   */
  readonly call: Call;
};

/** The second argument of `handleBatch`, except for its `markDone`, which `ConsumeOptions` adds with the type of the messages. */
export type BatchContext<Sql = SqlClient, Store extends KeyStore = 'postgres'> = CommonContext<
  Sql,
  Store,
  LeaseBatchContext
>;

type CommonContext<Sql, Store extends KeyStore, Lease> = Omit<MessageContext, 'group'> &
  { postgres: TransactionContext<Sql>; redis: Lease & Publishing; none: Publishing }[Store];

export type Publishing = Pick<TransactionContext, 'publish' | 'cancel'>;
