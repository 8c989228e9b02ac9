import type { Outbox, OutboxRelay } from '@sendonce/outbox';
import {
  createProducer,
  createProducerPool,
  type ProducerHooks,
  type ProducerLogger,
  type ProducerOptions,
  type ProducerPool,
  type ProducerRecord,
  type ProducerStats,
  type RecordMetadata,
} from '@sendonce/producer-core';
import type { PaymentsCluster } from '../cluster/payments-cluster.ts';

/** What may be tuned. */
export type ProducerTimes = Pick<
  ProducerOptions,
  'maxBlockMs' | 'requestTimeoutMs' | 'deliveryTimeoutMs' | 'retryBackoffMs' | 'lingerMs'
>;

const defaultTimes: ProducerTimes = { maxBlockMs: 3_000, requestTimeoutMs: 2_000, deliveryTimeoutMs: 8_000 };

export interface PaymentProducerOptions {
  readonly cluster: PaymentsCluster;
  readonly outbox: Outbox;
  readonly pollIntervalMs: number | undefined;
  readonly hooks: ProducerHooks;
  readonly logger: ProducerLogger;
  readonly times: ProducerTimes;
}

/** Payments wait this long after the active relay has died. */
const leaseMs = 3_000;

/** The process's one producer, and the relay that sends the outbox's records with it. */
export class PaymentProducer {
  readonly #options: PaymentProducerOptions;
  #pool: ProducerPool;
  #relay: OutboxRelay | null = null;

  constructor(options: PaymentProducerOptions) {
    this.#options = options;
    this.#pool = this.#createPool();
  }

  async start(): Promise<void> {
    const { outbox, logger, pollIntervalMs } = this.#options;
    await this.#pool.start();
    this.#relay = outbox.startRelay({ producer: this.#pool, logger, leaseMs, pollIntervalMs });
  }

  send(record: ProducerRecord): Promise<RecordMetadata> {
    return this.#pool.send(record);
  }

  /** As if the process had died and started again: what was on its way ends with the fate known so far, and a new producer has a new id. */
  async restart(): Promise<void> {
    const old = this.#pool;
    this.#pool = this.#createPool();
    await Promise.all([this.#relay?.close({ timeoutMs: 0 }), old.close({ timeoutMs: 0 })]);
    await this.start();
  }

  stats(): ProducerStats {
    return this.#pool.stats();
  }

  get isReady(): boolean {
    return this.#pool.state === 'ready';
  }

  /** Settles everything that was sent, then disconnects. What is left in the outbox is for the next relay. */
  async close(): Promise<void> {
    await this.#relay?.close();
    await this.#pool.flush();
    await this.#pool.close();
  }

  #createPool(): ProducerPool {
    const { cluster, hooks, logger, times } = this.#options;
    return createProducerPool({
      create: () =>
        createProducer({
          clientId: 'payments-api',
          ...defaultTimes,
          ...times,
          transport: cluster.transport('payments-api'),
          hooks,
          logger,
        }),
    });
  }
}
