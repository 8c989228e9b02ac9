import type { Consumer } from '@sendonce/consumer';
import type { LeaseStore } from '@sendonce/consumer-dedup';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import type { Outbox, OutboxRelay } from '@sendonce/outbox';
import type { Producer } from '@sendonce/producer-core';
import type { ConsumeOptions } from './consuming/options.ts';
import type { ClientHealth } from './health.ts';
import type { Topics } from './kafka/topics.ts';
import type { Cancel, KeyStore, Publish, SqlClient, TransactionContext } from './model/context.ts';
import type { Subscription, TopicNames } from './typed-topics/types.ts';

export interface ClientCloseOptions {
  /**
   * The time limit for closing as a whole. Running handlers and transactions get three fifths of it.
   * @defaultValue `25_000`
   */
  readonly timeoutMs?: number | undefined;
}

export interface IdleOptions {
  /** @defaultValue `30_000` */
  readonly timeoutMs?: number | undefined;
  /**
   * Rejects at once, with the handler's or decoder's own error, if an attempt has failed since the last `idle()` ended. It does so even if
   * the event is then retried or dead-lettered.
   * @defaultValue `false`
   */
  readonly failFast?: boolean | undefined;
}

/** Publishes and consumes events, through the outbox, the producer, consumers and deduplication. Its methods can be passed on unbound. */
export interface Client<Sql = SqlClient, Store extends KeyStore = 'postgres'> extends AsyncDisposable {
  /**
   * Runs `work` in a Postgres transaction. Its events are published if and only if it commits. After a deadlock or serialization failure,
   * `work` runs again. Inside a handler or another transaction, it is an inner transaction, which commits with the outer one. It does
   * not join a transaction that your ORM has opened outside a handler, so open it around the ORM's.
   * @example
   * ```ts
   * await sendonce.transaction(async ({ client, publish }) => {
   *   await client.query('INSERT INTO orders VALUES ($1, $2)', ['order-1', 20]);
   *   await publish({ topic: 'orders', key: 'order-1', value: { id: 'order-1', total: 20 } });
   * });
   * ```
   */
  transaction<T>(work: (context: TransactionContext<Sql>) => T | Promise<T>): Promise<T>;
  /**
   * Publishes events. In a handler or in `sendonce.transaction`, they are sent if and only if that transaction commits.
   *
   * **Outside a handler, pass your ORM's transaction, or use `sendonce.transaction`.** Write
   * `db.transaction((transaction) => sendonce.publish(event, { transaction }))`, also if the ORM is `joined`. Otherwise the events commit by
   * themselves, on a second connection, and are sent even if the ORM's transaction rolls back.
   * @example
   * ```ts
   * await sendonce.publish({ topic: 'orders', key: 'order-1', value: { id: 'order-1', total: 20 } });
   * ```
   */
  readonly publish: Publish;
  /** Cancels a delayed event, in the same transaction as `publish` would use. Outside a handler, pass your ORM's as `{ transaction }`. */
  readonly cancel: Cancel;
  /**
   * Starts a consumer, which runs until it or the client is closed.
   *
   * If TypeScript 7 says that the handler's `client` does not exist, or that `dedup` must be `false`, look for a wrong or misspelt option.
   * @example
   * ```ts
   * const consumer = await sendonce.consume({
   *   groupId: 'billing',
   *   topics: ['orders'],
   *   decode: z.object({ id: z.string(), total: z.number() }),
   *   handle: ({ value }, { client }) => client.query('INSERT INTO invoices VALUES ($1, $2)', [value.id, value.total]),
   * });
   * ```
   */
  consume<Value = Buffer | null, const Subscribed extends Subscription = TopicNames>(
    options: ConsumeOptions<Value, Sql, Store, Subscribed>,
  ): Promise<Consumer>;
  /** Starts a consumer with a lease store of its own, as for sending emails in a service that otherwise keeps its keys in Postgres. */
  consume<Value = Buffer | null, const Subscribed extends Subscription = TopicNames>(
    options: ConsumeOptions<Value, Sql, 'redis', Subscribed> & { readonly dedup: { readonly store: LeaseStore } },
  ): Promise<Consumer>;
  /** Starts a consumer without deduplication: each message is handled at least once, outside any transaction. */
  consume<Value = Buffer | null, const Subscribed extends Subscription = TopicNames>(
    options: Omit<ConsumeOptions<Value, Sql, 'none', Subscribed>, 'dedup'> & { readonly dedup: false },
  ): Promise<Consumer>;
  /** Creates the topics that are missing. Existing ones are not changed. */
  ensureTopics(topics: Topics): Promise<void>;
  /**
   * Resolves when the outbox is empty and this client's consumers have caught up, also with the events that their handlers publish.
   * Otherwise it rejects with `NOT_IDLE`, which says what is left. It does not wait for delayed events: call `outbox.makeDue()` first.
   */
  idle(options?: IdleOptions): Promise<void>;
  health(): ClientHealth;
  /**
   * Stops the consumers, waits for running transactions, lets the relay publish the outbox's remaining rows for up to five seconds, and
   * closes the producer. The Postgres pool stays open. Rejects only for invalid options.
   */
  close(options?: ClientCloseOptions): Promise<void>;
  /** Returns a new Kafka transport with the client's settings, for a producer or consumer that you create and close yourself. */
  transport(): ProtocolTransport;
  /** The client's producer. It sends directly to Kafka, whether or not a database transaction commits. */
  readonly producer: Producer;
  /** The client's outbox, or `null` without `postgres`. */
  readonly outbox: Outbox | null;
  /** The relay that sends the outbox's rows to Kafka, or `null` without `postgres`, or with `relay: false`, `kafka: false` or `readOnlyKafka`. */
  readonly relay: OutboxRelay | null;
}
