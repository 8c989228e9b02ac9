import type { MessageContext } from '@sendonce/consumer';
import type { KeyValue, LeaseBatchContext, LeaseContext } from '@sendonce/consumer-dedup';
import type { AddOptions, OutboxClient } from '@sendonce/outbox';
import type { Call } from './call.ts';
import type { OutgoingEvents } from './event.ts';

/** Where a client's consumers store their idempotency keys. */
export type KeyStore = 'postgres' | 'redis' | 'none';

/** What the clients of `pg` and PGlite have in common, for code that runs on both. */
export interface SqlClient {
  /** Runs an SQL statement with these parameters, and resolves to its rows. */
  query<Row extends object = Record<string, unknown>>(
    sql: string,
    parameters?: unknown[],
  ): Promise<{ rows: Row[]; rowCount?: number | null | undefined }>;
}

/** The options of `publish`. */
export interface PublishOptions {
  /**
   * An open transaction of your ORM or driver, in which to publish or cancel. The events are published if and only if it commits. Outside a
   * handler, `publish` is in your ORM's transaction only if you pass that here.
   *
   * In a handler, an event that you publish in the callback of a joined ORM's transaction is undone with that transaction, even without
   * this option.
   *
   * It can be a transaction of pg, PGlite, Drizzle, Kysely, TypeORM, Prisma, Knex, Sequelize, pg-promise, MikroORM or postgres.js.
   * @defaultValue the transaction of the running handler or `sendonce.transaction`, or else a new one
   * @see docs/guide/orms.md
   */
  readonly transaction?: OutboxClient | undefined;
  /**
   * In `handleBatch`, the handled event that caused the new ones. Their idempotency keys derive from it, so that a retry publishes them
   * under the same keys. There, an event with neither this option nor an idempotency key of its own is refused.
   *
   * Pass an array to name a cause for each new event. Pass `null` for an event that has no single cause, and should get a random
   * idempotency key.
   * @defaultValue the event that `handle` is handling
   */
  readonly message?: AddOptions['message'];
}

/**
 * Publishes events. With `postgres` they go through the outbox, and the promise resolves when they are written there; otherwise, when Kafka has
 * acknowledged them. Record keys, values and headers are read during the call, so you can reuse their buffers at once.
 */
export type Publish = (events: OutgoingEvents, options?: PublishOptions) => Promise<void>;

/** The options of `cancel`. Name the event's topic and tenant if others may use the same idempotency key. */
export interface CancelOptions extends Pick<PublishOptions, 'transaction'> {
  /**
   * The topic of the event to cancel.
   * @defaultValue any topic
   */
  readonly topic?: string;
  /**
   * The tenant of the event to cancel, as `dedup.tenant` of its topic's definition reads it. If that is a list, pass a list. A
   * tenant's event is not cancelled without it.
   * @defaultValue none
   */
  readonly tenant?: KeyValue | readonly KeyValue[];
}

/**
 * Removes the delayed event with this idempotency key. Resolves to `true` if it was still waiting, and to `false` if there is none or it is
 * already being sent. Needs `postgres`.
 *
 * @limit Delayed events: After a failover to an asynchronous standby, an event that you had cancelled can be published after all. `cancel`
 * can also return `true` for an event that consumers already have. The standby has lost the deletion, and nothing records that. Use a
 * synchronous standby.
 */
export type Cancel = (idempotencyKey: string, options?: CancelOptions) => Promise<boolean>;

/** The argument of the function that is passed to `transaction`. */
export interface TransactionContext<Sql = SqlClient> {
  /**
   * The SQL client of the transaction, with pg's or PGlite's `query`. What you write through it commits together with the events. Do not
   * release it.
   *
   * A handler has it only if its group stores its idempotency keys in Postgres.
   * @see docs/reference/postgres.md
   */
  readonly client: Sql;
  /**
   * Publishes events. In a Postgres transaction, they are sent if and only if it commits.
   *
   * It fails as `sendonce.publish` does. If you forget the `await`, an error still fails the attempt.
   *
   * In `handleBatch`, say which event caused the new one, with the option `message`.
   *
   * It derives idempotency keys from this handler's event, whoever calls it. In a singleton that handlers share, use `sendonce.publish`.
   * @example
   * ```ts
   * await sendonce.consume({
   *   groupId: 'billing',
   *   topics: ['orders'],
   *   handle: ({ key }, { publish }) => publish({ topic: 'invoices', key, value: { order: String(key) } }),
   * });
   * ```
   */
  readonly publish: Publish;
  /**
   * Removes a delayed event, and resolves to `true` if that event was still waiting. If the transaction rolls back, the event stays. It
   * fails as `sendonce.cancel` does.
   * @example
   * ```ts
   * await sendonce.consume({
   *   groupId: 'reminders',
   *   topics: ['payments'],
   *   handle: ({ key }, { cancel }) => cancel(`overdue-${key}`),
   * });
   * ```
   */
  readonly cancel: Cancel;
}

/** A handler's second argument, which belongs to the current attempt. */
export type HandlerContext<Sql = SqlClient, Store extends KeyStore = 'postgres', Lease = LeaseContext> = CommonContext<
  Sql,
  Store,
  Lease
> & {
  /**
   * Calls an external service, and records the result. When the handler runs again for this event, it gets the recorded result,
   * and `work` does not run. Calls may run concurrently.
   *
   * `Recorded<T>` is the result after it has been stored as JSON. So a `Date` comes back as a string, also the first time.
   *
   * The result must be JSON of at most 64 KiB. It is stored until the handler has used it and committed, and waits in memory while Postgres
   * or Redis is down. A dead letter's results stay however old they are, so a replay does not repeat their calls.
   *
   * The handler may read before a call. sendonce rolls its transaction back when the call starts, and begins a new one afterwards. To
   * restore your `SET LOCAL` settings, it repeats the earlier statements before your next query, so an expensive `SELECT` can run twice.
   * Above `read committed`, the handler starts again if the rows that it had read have changed.
   *
   * Until the result is recorded, the request can be sent again, as after a timeout, a crash, a rebalance or a failover.
   *
   * With a store of your own, without a store, or with `dedup: false`, nothing is recorded. `work` then runs with the same call key
   * after a restart or a rebalance, and in a retry topic or a replay.
   *
   * You can catch an error of `work`. After `CALL_RESULT` or `CALL_MISUSED`, the attempt fails even if you catch the error.
   * @throws {SendonceError} `CALL_TIMEOUT` if `work` takes longer than `timeoutMs`.
   * @throws {UnprocessableError} `CALL_RESULT` if the result cannot be recorded. See the option `recover`.
   * @throws {UnprocessableError} `CONFLICT` if a call was made for an event with the same idempotency key and another payload, as when
   * you correct a dead letter. Check what the provider did, and publish the correction with a new idempotency key. Do not do that for a
   * mere repeat that has gained a field.
   * @throws {SendonceError} `CALL_MISUSED` if the handler has written, used `nextval()`, taken a lock, opened a cursor, published an event
   * or sent more than 100 SQL statements.
   * @throws {SendonceError} `CALL_MISUSED` in `handleBatch`, and if another call of this run has the same name and has not failed.
   * @see docs/guide/calls.md
   * @example
   * ```ts
   * await sendonce.consume({
   *   groupId: 'billing',
   *   topics: ['orders'],
   *   async handle(_event, { call }) {
   *     await call('charge', ({ fetchJson }) => fetchJson('https://payments.example.com/charges', { body: { amount: 20 } }));
   *   },
   * });
   * ```
   */
  readonly call: Call;
};

/** The second argument of `handleBatch`, except for its `markDone`, which `ConsumeOptions` adds with the type of the events. */
export type BatchContext<Sql = SqlClient, Store extends KeyStore = 'postgres'> = CommonContext<
  Sql,
  Store,
  LeaseBatchContext
>;

type CommonContext<Sql, Store extends KeyStore, Lease> = Omit<MessageContext, 'group'> &
  { postgres: TransactionContext<Sql>; redis: Lease & Publishing; none: Publishing }[Store];

export type Publishing = Pick<TransactionContext, 'publish' | 'cancel'>;
