import { createClient } from '@sendonce/client';
import { combineHooks, type ProducerHooks, type ProducerOptions } from '@sendonce/producer-core';
import type { FastifyBaseLogger } from 'fastify';
import { type PaymentsCluster, replicatedTopic } from './cluster/payments-cluster.ts';
import { ledgerConsumer } from './consume/ledger-consumer.ts';
import { notificationConsumer } from './consume/notification-consumer.ts';
import { WatchedConsumer } from './consume/watched-consumer.ts';
import { CommitGate, RestartableClient } from './crashes.ts';
import type { Database } from './database/database.ts';
import { openPGlite } from './database/pglite.ts';
import { openPostgres } from './database/postgres.ts';
import { checkSchema, migrate } from './database/schema.ts';
import { createSystemEvents, type SystemEventEmitter } from './events.ts';
import { Format1Payments } from './format-1-payments.ts';
import type { Guards } from './guards.ts';
import { type NotificationsOption, openNotificationKeys } from './notification-keys.ts';
import { using } from './part-error.ts';
import { paymentsPartitions, paymentsTopic } from './payment.ts';
import { PaymentService } from './produce/payment-service.ts';
import { producerEvents } from './produce/producer-events.ts';
import { Provider } from './provider.ts';
import { type SystemTelemetry, startTelemetry } from './telemetry.ts';

export interface PartsOptions {
  readonly cluster: PaymentsCluster;
  /** A `Database` is a PGlite that the caller has opened, and closes. */
  readonly database: 'pglite' | { readonly postgresUrl: string } | Database;
  readonly notifications: NotificationsOption;
  /** Hooks of the producer, beside the system's own. */
  readonly hooks?: ProducerHooks;
  readonly times?: Pick<
    ProducerOptions,
    'maxBlockMs' | 'requestTimeoutMs' | 'deliveryTimeoutMs' | 'retryBackoffMs' | 'lingerMs'
  >;
  /** Of the topic of payments. Default 3. */
  readonly partitions?: number;
  /** Whether it reads the topic too, or takes payments alone and leaves the rest to other processes. Default true. */
  readonly consumers?: boolean;
}

/** What the system is made of. */
export interface Parts {
  readonly events: SystemEventEmitter;
  readonly telemetry: SystemTelemetry;
  readonly database: Database;
  readonly sendonce: RestartableClient;
  readonly guards: Guards;
  readonly payments: PaymentService;
  readonly ledger: WatchedConsumer<'postgres'>;
  readonly notifications: WatchedConsumer<'redis'>;
}

/** Opens and starts every part, and adds it to `opened`. Rejects at the first that can't be reached. */
export async function startParts(
  options: PartsOptions,
  log: FastifyBaseLogger,
  opened: AsyncDisposableStack,
): Promise<Parts> {
  const { cluster, consumers = true, partitions = paymentsPartitions } = options;
  const own = <Part extends { close(): Promise<void> }>(part: Part): Part => opened.adopt(part, () => part.close());
  const events = createSystemEvents();
  events.on('payment-refused', (event) =>
    log.warn({ ...event, offset: String(event.offset) }, 'payment refused by the ledger'),
  );
  const telemetry = own(startTelemetry());
  const given = options.database;
  const isPostgres = given !== 'pglite' && 'postgresUrl' in given;
  const database = isPostgres
    ? own(openPostgres(given.postgresUrl, (err) => log.warn({ err }, 'Postgres connection lost')))
    : given === 'pglite'
      ? own(await openPGlite())
      : given;
  await using('Postgres', () => migrate(database));
  const keys = own(openNotificationKeys(options.notifications, (err) => log.warn({ err }, 'Redis connection lost')));
  if (consumers) await using('Redis', () => keys.check());

  const commits = new CommitGate(cluster);
  const connect = () =>
    createClient({
      kafka: commits,
      postgres: database.postgres,
      logger: log,
      telemetry: telemetry.hooks,
      producer: {
        clientId: 'payments-api',
        maxBlockMs: 3_000,
        requestTimeoutMs: 2_000,
        deliveryTimeoutMs: 8_000,
        ...options.times,
        hooks: combineHooks(producerEvents(events), options.hooks ?? {}),
      },
      // A dead relay is replaced soon enough to watch. PGlite runs on this process's only thread, so it is polled less often.
      relay: { leaseMs: 3_000, pollIntervalMs: isPostgres ? undefined : 40 },
      // Where earlier releases look for them, after a rollback too. A new service needs neither option.
      outbox: { table: 'sendonce_outbox' },
      store: { table: 'sendonce_dedup' },
    });
  const sendonce = own(new RestartableClient(await connect(), connect));
  await using('Postgres', () => checkSchema(database));
  await using('Kafka', async () =>
    sendonce.current.ensureTopics({ [paymentsTopic]: await replicatedTopic(cluster, partitions) }),
  );

  const format1 = await using('Postgres', () => Format1Payments.open(database));
  const provider = new Provider(database, events);
  const guards = { areOn: true };
  const watch = { sendonce, commits, events, guards, database };
  const ledger = new WatchedConsumer(ledgerConsumer(database, provider, format1, events), watch);
  const notifications = new WatchedConsumer(notificationConsumer(keys.store, provider, format1, events), watch);
  if (consumers) await Promise.all([ledger.start(), notifications.start()]);

  const payments = new PaymentService(sendonce, events, guards);
  await using('Postgres', () => Promise.all([payments.acceptPending(), format1.resendRefused(sendonce.transaction)]));
  return { events, telemetry, database, sendonce, guards, payments, ledger, notifications };
}
