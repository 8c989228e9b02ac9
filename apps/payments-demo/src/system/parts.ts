import { createOutbox } from '@sendonce/outbox';
import { combineHooks, type ProducerHooks } from '@sendonce/producer-core';
import type { FastifyBaseLogger } from 'fastify';
import type { ClientKey } from './client-key.ts';
import type { PaymentsCluster } from './cluster/payments-cluster.ts';
import { createLedgerConsumer } from './consume/ledger-consumer.ts';
import { createNotificationConsumer, mailProvider } from './consume/notification-consumer.ts';
import type { Database } from './database/database.ts';
import { openPGlite } from './database/pglite.ts';
import { openPostgres } from './database/postgres.ts';
import { ensureSchema } from './database/schema.ts';
import { createSystemEvents, type Place, type SystemEventEmitter } from './events.ts';
import { Format1Payments } from './format-1-payments.ts';
import { type NotificationsOption, openNotificationKeys } from './notification-keys.ts';
import { using } from './part-error.ts';
import { paymentRecord, paymentsPartitions, paymentsTopic } from './payment.ts';
import { PaymentDesk } from './produce/payment-desk.ts';
import { PaymentProducer, type ProducerTimes } from './produce/payment-producer.ts';
import { PaymentRequests } from './produce/payment-requests.ts';
import { producerEvents } from './produce/producer-events.ts';
import type { Shutdown } from './shutdown.ts';
import { type SystemTelemetry, startTelemetry } from './telemetry.ts';

export interface PartsOptions {
  readonly cluster: PaymentsCluster;
  readonly database: 'pglite' | { readonly postgresUrl: string };
  readonly notifications: NotificationsOption;
  /** Hooks of the producer, beside the system's own. */
  readonly hooks?: ProducerHooks;
  readonly times?: ProducerTimes;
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
  readonly producer: PaymentProducer;
  readonly requests: PaymentRequests;
  readonly desk: PaymentDesk;
  /** Stores a payment's record a second time, bypassing the outbox, to show that it is applied once. */
  resend(clientKey: ClientKey): Promise<Place>;
  readonly ledger: ReturnType<typeof createLedgerConsumer>;
  readonly notifications: ReturnType<typeof createNotificationConsumer>;
}

/** Opens and starts every part; each adds to `shutdown` how it is closed. Rejects at the first that can't be reached. */
export async function startParts(options: PartsOptions, log: FastifyBaseLogger, shutdown: Shutdown): Promise<Parts> {
  const { cluster } = options;
  const events = createSystemEvents();
  logTrouble(events, log);
  const telemetry = startTelemetry();
  shutdown.add(() => telemetry.close());

  const database =
    options.database === 'pglite'
      ? await openPGlite()
      : openPostgres(options.database.postgresUrl, (err) => log.warn({ err }, 'Postgres connection lost'));
  shutdown.add(() => database.close());
  await using('Postgres', () => ensureSchema(database));
  const format1 = await using('Postgres', () => Format1Payments.open(database));
  const keys = openNotificationKeys(options.notifications, (err) => log.warn({ err }, 'Redis connection lost'));
  shutdown.add(() => keys.close());
  const hasConsumers = options.consumers ?? true;
  if (hasConsumers) await using('Redis', () => keys.check());

  shutdown.add(() => cluster.close());
  await using('Kafka', () => cluster.ensureTopic(paymentsTopic, options.partitions ?? paymentsPartitions));
  const logger = { info: (message: string) => log.info(message), warn: (message: string) => log.warn(message) };
  const outbox = createOutbox({ ...database.forOutbox, hooks: telemetry.outboxHooks });
  const producer = new PaymentProducer({
    cluster,
    outbox,
    // PGlite runs on this process's only thread.
    pollIntervalMs: options.database === 'pglite' ? 40 : undefined,
    hooks: combineHooks(telemetry.producerHooks, producerEvents(events), options.hooks ?? {}),
    logger,
    times: options.times ?? {},
  });
  shutdown.add(() => producer.close());
  await using('Kafka', () => producer.start());

  const ledger = createLedgerConsumer({ cluster, database, format1, events, telemetry, logger });
  const send = mailProvider(database);
  const notifications = createNotificationConsumer({
    cluster,
    store: keys.store,
    send,
    format1,
    events,
    telemetry,
    logger,
  });
  shutdown.add(() => Promise.all([ledger.close(), notifications.close()]));
  if (hasConsumers) await Promise.all([ledger.start(), notifications.start()]);

  const requests = new PaymentRequests(database);
  const desk = new PaymentDesk(database, outbox, events);
  await using('Postgres', () => Promise.all([desk.acceptPending(), format1.resendRefused(outbox)]));
  const resend = async (clientKey: ClientKey): Promise<Place> => {
    const request = await requests.find(clientKey);
    if (request === null) throw new Error(`${clientKey.client} requested no payment with the key ${clientKey.key}.`);
    const { topic, partition, offset } = await producer.send(paymentRecord(request.payment, clientKey));
    return { topic, partition, offset };
  };
  return { events, telemetry, database, producer, requests, desk, resend, ledger, notifications };
}

function logTrouble(events: SystemEventEmitter, log: FastifyBaseLogger): void {
  events.on('payment-refused', (event) => log.warn(loggable(event), 'payment refused by the ledger'));
}

/** JSON has no BigInt. */
function loggable(event: object): object {
  return Object.fromEntries(
    Object.entries(event).map(([name, value]) => [name, typeof value === 'bigint' ? String(value) : value]),
  );
}
