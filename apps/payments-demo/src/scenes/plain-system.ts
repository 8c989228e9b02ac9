import { randomUUID } from 'node:crypto';
import { createProducer, type Producer } from '@sendonce/producer-core';
import type { MemoryCluster, MemoryConsumer } from '@sendonce/transport-memory';
import type { CrashPoint } from '../system/consume/watched-consumer.ts';
import type { Database } from '../system/database/database.ts';
import { applyPayment } from '../system/ledger/ledger.ts';
import { type PaymentOrder, paymentRecord, paymentsTopic, readPayment } from '../system/payment.ts';
import { PaymentRequests } from '../system/produce/payment-requests.ts';
import { Provider } from '../system/provider.ts';

/**
 * The payment system as it is usually written: the same tables and provider, an idempotent producer and an at-least-once consumer, but no
 * outbox, no deduplication and no `call`. Do not copy it.
 */
export class PlainSystem {
  readonly #cluster: MemoryCluster;
  readonly #database: Database;
  #producer: Promise<Producer>;
  #consumer: MemoryConsumer | null = null;
  #consuming: Promise<void>;
  #crashPoint: CrashPoint | null = null;

  constructor(cluster: MemoryCluster, database: Database) {
    this.#cluster = cluster;
    this.#database = database;
    this.#producer = createProducer({ transport: cluster.transport() });
    this.#consuming = this.#consume();
  }

  async pay(order: PaymentOrder, key: string): Promise<void> {
    const clientKey = { client: order.from, key };
    const { payment } = await new PaymentRequests(this.#database).accept(clientKey, randomUUID(), order);
    await (await this.#producer).send(paymentRecord(payment, clientKey));
  }

  async #consume(): Promise<void> {
    await using consumer = this.#cluster.consumer({ groupId: 'ledger', topics: [paymentsTopic] });
    this.#consumer = consumer;
    for await (const { value } of consumer) {
      const payment = readPayment(value);
      await new Provider(this.#database).charge(payment, {});
      if (this.#crashPoint === 'after-call') return;
      await applyPayment(this.#database, payment);
      if (this.#crashPoint === 'after-commit') return;
      await consumer.commit();
    }
  }

  readonly producer = {
    restartProducer: async (): Promise<void> => {
      await (await this.#producer).close({ timeoutMs: 0 });
      this.#producer = createProducer({ transport: this.#cluster.transport() });
    },
  };

  /** Resolves when the consumer has crashed, at the next record. */
  crashConsumer(point: CrashPoint): Promise<void> {
    this.#crashPoint = point;
    return this.#consuming;
  }

  async restartConsumer(): Promise<void> {
    this.#crashPoint = null;
    this.#consuming = this.#consume();
  }

  async close(): Promise<void> {
    await this.#consumer?.close();
    await Promise.all([this.#consuming, (await this.#producer).close()]);
  }
}
