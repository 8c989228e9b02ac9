import { setTimeout as pause } from 'node:timers/promises';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { paymentsTopic } from '../system/payment.ts';
import type { PaymentSystem } from '../system/payment-system.ts';
import type { Reconciliation } from '../system/reconcile/reconciliation.ts';
import type { Scene, Stage } from './stage.ts';

const duringOutage = 10;
const payments = duringOutage + 2;
const order = { from: 'account-13', to: 'account-1', amountMinor: 2_000, currency: 'EUR' } as const;

/** The system of `npm run demo:web`, with a crash at each step of the path. */
export const wholePath: Scene = {
  title: 'The whole path, under crashes',
  hasOwnClock: true,
  async play(stage) {
    // It takes some seconds to start, and so does reading this.
    stage.say('Now a real service on createClient, with three brokers and Postgres, all in this process.');
    stage.say(
      'The API commits each payment together with its event, in an outbox table. A relay publishes the outbox to Kafka. ' +
        'The ledger books a payment and stores its key in one transaction, so it recognises a duplicate.',
    );
    // Loaded only here: the other scenes need no database.
    const { startPaymentSystem } = await import('../system/payment-system.ts');
    const { memoryPaymentsCluster } = await import('../system/cluster/memory-payments-cluster.ts');
    const cluster = createMemoryCluster({ brokers: 3 });
    const system = await startPaymentSystem({
      cluster: memoryPaymentsCluster(cluster),
      database: 'pglite',
      notifications: 'memory',
      port: 0,
      logger: false,
      hooks: stage.hooks.producer,
    });
    try {
      const path = new Path(stage, system);
      await crashTheService(stage, system, cluster, path);
      await crashTheLedger(stage, system, path);
      await freezeKafka(stage, system, cluster, path);
      audit(stage, await settled(system), path);
    } finally {
      await system.close();
    }
  },
};

/** Counts the payments at each step. */
class Path {
  /** What the ledger's deduplicator made of each delivery. */
  readonly outcomes: string[] = [];
  readonly #stage: Stage;
  readonly #system: PaymentSystem;

  constructor(stage: Stage, system: PaymentSystem) {
    this.#stage = stage;
    this.#system = system;
    system.events.on('message-outcome', ({ consumer, status }) => {
      if (consumer === 'ledger' && status !== 'failed' && status !== 'in-progress') this.outcomes.push(status);
    });
  }

  get duplicates(): number {
    return this.outcomes.filter((status) => status === 'duplicate').length;
  }

  async show(title: string): Promise<Reconciliation & { readonly inOutbox: number }> {
    const books = await this.#system.reconcile();
    const inOutbox = await this.#system.outboxBacklog();
    this.#stage.table({
      title,
      columns: ['accepted', 'outbox', 'Kafka', 'duplicates', 'booked'],
      rows: [[books.accepted, inOutbox, books.recordsInLog, this.duplicates, books.applied]],
    });
    return { ...books, inOutbox };
  }
}

async function crashTheService(stage: Stage, system: PaymentSystem, cluster: MemoryCluster, path: Path): Promise<void> {
  stage.say('1. The service crashes after Kafka has stored a payment, and before the acknowledgement arrives.');
  cluster.faults.loseReply({ topic: paymentsTopic });
  const stored = Promise.withResolvers<void>();
  const stopListening = cluster.onEvent(({ type }) => (type === 'batch-stored' ? stored.resolve() : undefined));
  await Promise.all([system.pay(order, 'payment-1'), stored.promise.then(system.producer.restartProducer)]);
  stopListening();
  stage.event('it restarts, finds the payment in its outbox, and publishes it again');
  await until(() => path.outcomes.length >= 2);
  await settled(system);
  const { recordsInLog, applied, duplicatesCaughtByKey } = await path.show('After the restart');
  stage.checkEqual('the payment is in Kafka twice: no broker could tell', recordsInLog, 2);
  stage.checkEqual('the ledger found its key, and booked it once', [applied, duplicatesCaughtByKey], [1, 1]);
}

async function crashTheLedger(stage: Stage, system: PaymentSystem, path: Path): Promise<void> {
  stage.say('2. The ledger crashes after it has booked a payment, and before it commits its offset.');
  await Promise.all([system.crashConsumer(), system.pay(order, 'payment-2')]);
  const delivered = path.outcomes.length;
  await system.restartConsumer();
  stage.event('it restarts, and Kafka delivers the payment again');
  await until(() => path.outcomes.length > delivered);
  await settled(system);
  const { applied } = await path.show('After the restart');
  stage.checkEqual('the ledger found its key, and booked it once', [path.outcomes.at(-1), applied], ['duplicate', 2]);
}

async function freezeKafka(stage: Stage, system: PaymentSystem, cluster: MemoryCluster, path: Path): Promise<void> {
  stage.say(`3. All three brokers freeze, and ${duringOutage} more payments arrive.`);
  const brokers = [1, 2, 3].map((brokerId) => cluster.broker(brokerId));
  for (const broker of brokers) broker.pause();
  await Promise.all(Array.from({ length: duringOutage }, (_, index) => system.pay(order, `payment-${index + 3}`)));
  const { accepted, inOutbox } = await path.show('While Kafka is down');
  stage.checkEqual('all are accepted, and wait in the outbox', [accepted, inOutbox], [payments, duringOutage]);
  for (const broker of brokers) broker.resume();
  await settled(system);
  await path.show('When Kafka is back');
}

function audit(stage: Stage, books: Reconciliation, path: Path): void {
  const { accepted, applied, notified, ledgerSumMinor, differences } = books;
  const count = (...kinds: readonly string[]): number => differences.filter(({ kind }) => kinds.includes(kind)).length;
  stage.table({
    title: 'Audit',
    columns: ['payments', 'count'],
    rows: [
      ['accepted', accepted],
      ['booked', applied],
      ['confirmed by email', notified],
      ['duplicates suppressed', path.duplicates],
      ['lost', count('accepted-not-stored', 'stored-not-applied')],
      ['booked twice', count('applied-twice')],
    ],
  });
  stage.checkEqual(
    'every accepted payment is booked once, and the accounts sum to zero',
    [accepted, applied, ledgerSumMinor],
    [payments, payments, 0],
  );
  stage.checkEqual('the API, Kafka and the ledger agree on every payment', differences, []);
}

async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + 60_000;
  while (!(await holds())) {
    if (performance.now() > deadlineMs) throw new Error('The payments have not arrived after a minute.');
    await pause(20);
  }
}

/** The books, when the outbox is empty and everything in the log is booked. */
async function settled(system: PaymentSystem): Promise<Reconciliation> {
  await until(async () => {
    const { waitingForLedger, waitingForNotification } = await system.reconcile();
    return waitingForLedger + waitingForNotification === 0;
  });
  return system.reconcile();
}
