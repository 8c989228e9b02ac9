import type { AddressInfo } from 'node:net';
import type { ProducerStats } from '@sendonce/producer-core';
import type { FastifyInstance, FastifyPluginAsync } from 'fastify';
import { healthRoutes } from './api/health-routes.ts';
import { paymentRoutes } from './api/payment-routes.ts';
import { type ApiServerOptions, createApiServer } from './api/server.ts';
import { type ClientKey, clientOf } from './client-key.ts';
import type { ConsumerState, CrashPoint } from './consume/watched-consumer.ts';
import { positionOf, type RecordPosition, type SystemEventEmitter } from './events.ts';
import { type Parts, type PartsOptions, startParts } from './parts.ts';
import { type PaymentOrder, paymentRecord } from './payment.ts';
import { PaymentRequests } from './produce/payment-requests.ts';
import type { Acceptance } from './produce/payment-service.ts';
import { readBooks } from './reconcile/read-books.ts';
import { type Reconciliation, reconcileBooks } from './reconcile/reconciliation.ts';

export interface PaymentSystemOptions extends PartsOptions {
  /** On 127.0.0.1; 0 for any free one. */
  readonly port: number;
  /** As Fastify takes it. Default: pino, to standard output. */
  readonly logger?: ApiServerOptions['logger'];
  /** Default 10 s. */
  readonly requestTimeoutMs?: number;
  /** More routes on the same server: plugins made for the running system. */
  readonly instruments?: readonly ((system: PaymentSystem) => Promise<FastifyPluginAsync>)[];
}

export interface PaymentSystem {
  /** Where the API listens. */
  readonly url: string;
  readonly events: SystemEventEmitter;
  readonly producer: {
    stats(): ProducerStats;
    /** As if the process had died and started again: a new client, with a new producer id. */
    restartProducer(): Promise<void>;
  };
  readonly hasGuards: boolean;
  /** Turns the outbox, the idempotency keys and the call keys on or off. Resolves when the consumers have joined again. */
  switchGuards(areOn: boolean): Promise<void>;
  /** What POST /payments does. @throws {PaymentError} */
  pay(order: PaymentOrder, key: string): Promise<Acceptance>;
  /** Sends a payment again that was requested before. Resolves with where it is stored this time. */
  resend(clientKey: ClientKey): Promise<RecordPosition>;
  /** The ledger's consumer dies at the next record, by default between its effect and the commit of its offset. Resolves when it is dead. */
  crashConsumer(point?: CrashPoint): Promise<void>;
  restartConsumer(): Promise<void>;
  consumerStates(): Readonly<Record<'ledger' | 'notifications', ConsumerState>>;
  /** The rows that wait in the outbox. */
  outboxBacklog(): Promise<number>;
  reconcile(): Promise<Reconciliation>;
  /** Stops taking requests, finishes open ones, settles what was sent, finishes the records in progress and commits. May be called twice. */
  close(): Promise<void>;
}

/** Clients get this long to read their responses when the system closes. */
const closeGraceMs = 15_000;

/** Puts the system together and starts it. Rejects, with everything closed again, when a part can't be reached or the port is taken. */
export async function startPaymentSystem(options: PaymentSystemOptions): Promise<PaymentSystem> {
  const opened = new AsyncDisposableStack();
  try {
    const app = await createApiServer({ logger: options.logger ?? true, requestTimeoutMs: options.requestTimeoutMs });
    const parts = await startParts(options, app.log, opened);
    paymentRoutes(app, parts);
    healthRoutes(app, parts);
    parts.telemetry.addRoute(app);
    const system = systemOf(options, app, parts, opened);
    for (const instrument of options.instruments ?? []) await app.register(await instrument(system));
    opened.defer(() => closeServer(app));
    await app.listen({ host: '127.0.0.1', port: options.port });
    return system;
  } catch (error) {
    await opened.disposeAsync().catch(() => undefined);
    throw error;
  }
}

function systemOf(
  { cluster }: PaymentSystemOptions,
  app: FastifyInstance,
  { events, sendonce, guards, payments, database, ledger, notifications }: Parts,
  opened: AsyncDisposableStack,
): PaymentSystem {
  let closing: Promise<void> | null = null;
  return {
    get url() {
      const { address, port } = app.server.address() as AddressInfo;
      return `http://${address}:${port}`;
    },
    events,
    producer: {
      stats: () => sendonce.current.producer.stats(),
      async restartProducer() {
        await sendonce.restart();
        await Promise.all([ledger, notifications].map((each) => each.isRunning && each.start()));
      },
    },
    get hasGuards() {
      return guards.areOn;
    },
    async switchGuards(areOn) {
      guards.areOn = areOn;
      await Promise.all([ledger.rejoin(), notifications.rejoin()]);
      events.emit('guards-switched', { areOn });
    },
    pay: (order, key) => payments.pay(order, { client: clientOf(order), key }),
    async resend(clientKey) {
      const request = await new PaymentRequests(database).find(clientKey);
      if (request === null) throw new Error(`${clientKey.client} requested no payment with the key ${clientKey.key}.`);
      return positionOf(await (await sendonce.running()).producer.send(paymentRecord(request.payment, clientKey)));
    },
    crashConsumer: (point) => ledger.crash(point),
    restartConsumer: () => ledger.start(),
    consumerStates: () => ({ ledger: ledger.state, notifications: notifications.state }),
    outboxBacklog: async () => (await sendonce.current.outbox!.stats()).backlog,
    reconcile: async () => reconcileBooks(await readBooks(database, cluster, payments.sending)),
    close: () => {
      closing ??= opened.disposeAsync();
      return closing;
    },
  };
}

/** Takes no new requests and finishes open ones. A client that keeps its connection open does not keep the process. */
async function closeServer(app: FastifyInstance): Promise<void> {
  const cutOff = setTimeout(() => app.server.closeAllConnections(), closeGraceMs);
  try {
    await app.close();
  } finally {
    clearTimeout(cutOff);
  }
}
