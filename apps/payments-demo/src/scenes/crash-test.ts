import { setTimeout as pause } from 'node:timers/promises';
import type { ProducerHooks } from '@sendonce/producer-core';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import type { Narration } from '../narration/narration.ts';
import { memoryPaymentsCluster } from '../system/cluster/memory-payments-cluster.ts';
import type { Database } from '../system/database/database.ts';
import { openPGlite } from '../system/database/pglite.ts';
import { migrate } from '../system/database/schema.ts';
import { paymentsTopic, tryPaymentId } from '../system/payment.ts';
import { type PaymentSystem, startPaymentSystem } from '../system/payment-system.ts';
import type { Reconciliation } from '../system/reconcile/reconciliation.ts';
import type { Effects } from './effects.ts';
import { PlainSystem } from './plain-system.ts';

const order = { from: 'account-13', to: 'account-1', amountMinor: 2_000, currency: 'EUR' } as const;
const newCluster = (): MemoryCluster =>
  createMemoryCluster({ brokers: 3, topics: { [paymentsTopic]: { partitions: 1 } } });

/** Puts a payment system through three crashes, one for each payment. Both systems use one database, which is slow to start. */
export class CrashTest implements AsyncDisposable {
  readonly #narration: Narration;
  readonly #database: Database;

  private constructor(narration: Narration, database: Database) {
    this.#narration = narration;
    this.#database = database;
  }

  static async open(narration: Narration): Promise<CrashTest> {
    return new CrashTest(narration, await openPGlite());
  }

  async withoutSendonce(): Promise<Effects[]> {
    await migrate(this.#database);
    const cluster = newCluster();
    const system = new PlainSystem(cluster, this.#database);
    try {
      await this.#crash(system, cluster, () => until(() => isConsumed(cluster)));
      return await this.#showEffects('Without sendonce', cluster);
    } finally {
      await system.close();
      await this.#database.exec('TRUNCATE payment_requests, charges, entries; UPDATE accounts SET balance_minor = 0');
    }
  }

  async withSendonce(hooks: ProducerHooks): Promise<{ readonly effects: Effects[]; readonly books: Reconciliation }> {
    const cluster = newCluster();
    const system = await startPaymentSystem({
      cluster: memoryPaymentsCluster(cluster),
      database: this.#database,
      notifications: 'memory',
      partitions: 1,
      port: 0,
      logger: false,
      hooks,
    });
    try {
      await this.#crash(system, cluster, () =>
        until(
          async () =>
            (await system.outboxBacklog()) === 0 && isConsumed(cluster) && isConsumed(cluster, 'notifications'),
        ),
      );
      return { effects: await this.#showEffects('With sendonce', cluster), books: await system.reconcile() };
    } finally {
      await system.close();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#database.close();
  }

  /** @param settled Resolves when the system has nothing left to do. */
  async #crash(
    system: PlainSystem | PaymentSystem,
    cluster: MemoryCluster,
    settled: () => Promise<void>,
  ): Promise<void> {
    this.#narration.event('payment 1: the service crashes after its commit, before Kafka has the event');
    cluster.faults.loseRequest({ topic: paymentsTopic });
    // Without an outbox, the send fails with the crash.
    const paying = system.pay(order, 'payment-1').catch(() => {});
    await until(() => cluster.eventCounts['request-lost'] === 1);
    await Promise.all([system.producer.restartProducer(), paying]);
    await settled();

    for (const [number, point, when] of [
      [2, 'after-call', 'after the charge, before the booking'],
      [3, 'after-commit', 'after the booking, before it commits its offset'],
    ] as const) {
      this.#narration.event(`payment ${number}: the ledger crashes ${when}`);
      await Promise.all([system.crashConsumer(point), system.pay(order, `payment-${number}`)]);
      await system.restartConsumer();
      await settled();
    }
  }

  /** Reads them from Kafka's log, the provider's charges and the ledger's entries. */
  async #showEffects(title: string, cluster: MemoryCluster): Promise<Effects[]> {
    const records = await memoryPaymentsCluster(cluster).readAll(paymentsTopic);
    const { rows } = await this.#database.query<{ id: string; charges: number; bookings: number }>(
      `SELECT payment_id AS id,
         (SELECT count(*)::int FROM charges WHERE payment_id = request.payment_id::text) AS charges,
         (SELECT count(*)::int FROM entries WHERE payment_id = request.payment_id AND amount_minor > 0) AS bookings
       FROM payment_requests AS request ORDER BY idempotency_key`,
    );
    const effects = rows.map(({ id, charges, bookings }) => ({
      events: records.filter(({ value }) => tryPaymentId(value) === id).length,
      charges,
      bookings,
    }));
    this.#narration.table({
      title,
      columns: ['payment', 'in Kafka', 'charged', 'booked'],
      rows: effects.map(({ events, charges, bookings }, index) => [index + 1, events, charges, bookings]),
    });
    return effects;
  }
}

/** Whether the group has committed the end of the log. */
function isConsumed(cluster: MemoryCluster, groupId = 'ledger'): boolean {
  return (
    Number(cluster.committedOffset(groupId, paymentsTopic, 0) ?? 0) === cluster.partition(paymentsTopic, 0).logEndOffset
  );
}

async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + 60_000;
  while (!(await holds())) {
    if (performance.now() > deadlineMs) throw new Error('The payments have not arrived after a minute.');
    await pause(20);
  }
}
