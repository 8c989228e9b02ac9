import { setTimeout as sleep } from 'node:timers/promises';
import { createProducer } from '@sendonce/producer-core';
import { type KafkaBehindProxy, seededRandom } from '@sendonce/test-services';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { Kafka, logLevel } from 'kafkajs';
import { chaosPartitions, createChaosTopic, rates } from '../run.ts';
import { awaitedLater, injectBrokerFaults } from '../service-faults.ts';
import type { TransactionalClient, TransactionalSetup } from './client.ts';
import { type ReportedTransaction, type SeenRecord, type TransactionFigures, transactionFigures } from './figures.ts';
import { startKafkajs } from './kafkajs.ts';
import { OpenWatch } from './open-watch.ts';
import { startFranzGo, startJava } from './program.ts';
import { startSendonce } from './sendonce.ts';

export const transactionalClients: Readonly<
  Record<string, (setup: TransactionalSetup) => Promise<TransactionalClient>>
> = { sendonce: startSendonce, 'franz-go': startFranzGo, java: startJava, kafkajs: startKafkajs };

export interface TransactionChaosOptions {
  readonly client: string;
  readonly seed: number;
  readonly minutes: number;
}

export interface TransactionChaosReport extends TransactionFigures {
  /** How long readers of committed records stood before one open transaction. */
  readonly longestHeldMs: number;
  /** From the end of the last fault until nothing was open any more. */
  readonly recoveryMs: number;
  readonly faults: Readonly<Record<string, number>>;
}

/** Of 60 s, which the clients come with (franz-go: 40), nobody would see the end in a short chaos run. */
const transactionTimeoutMs = 10_000;
const maxDelayMs = 1_000;
/** Pauses between transactions: others use the machine, too. */
const pauseMs = 20;
const abortedShare = 0.1;
const longestRecoveryMs = 60_000;
const endValue = 'end';

/** One run: a topic of its own, one transaction after the other under faults, recovery, and what readers of committed records see. */
export async function runTransactionChaos(
  cluster: KafkaBehindProxy,
  { client: name, seed, minutes }: TransactionChaosOptions,
): Promise<TransactionChaosReport> {
  const { bootstrap, kafka, proxy } = cluster;
  const topic = `chaos-transactions-${name}-${seed}-${Date.now()}`;
  await createChaosTopic(cluster, topic);
  const client = await transactionalClients[name]!({ bootstrap, topic, transactionTimeoutMs });
  const random = seededRandom(seed);
  const reported: ReportedTransaction[] = [];
  const transact = async (): Promise<void> => {
    const partitions = Array.from({ length: chaosPartitions }, (_, partition) => partition).filter(
      (partition) => partition === reported.length % chaosPartitions || random() < 0.5,
    );
    const end = random() < abortedShare ? 'abort' : 'commit';
    const transaction: ReportedTransaction = { id: reported.length, partitions, end, outcome: null };
    reported.push(transaction);
    transaction.outcome = await client.transact(transaction);
  };
  // Whatever a client does only once is no part of the chaos run.
  await transact();

  const watchTransport = createKafkaTransport({ brokers: kafka.bootstrap, clientId: 'watch' });
  const watch = new OpenWatch(watchTransport, topic, chaosPartitions);
  const watched = new AbortController();
  const watching = kafka.brokerIds.map((brokerId) => watch.watch(brokerId, watched.signal));
  const faultsBefore = new Map<string, number>(proxy.faults.counts);
  const over = new AbortController();
  proxy.faults.injectRandom(rates, { seed, maxDelayMs });
  const injecting = awaitedLater(injectBrokerFaults(cluster, seededRandom(seed ^ 0x5eed), over.signal, () => {}));
  const working = awaitedLater(
    (async () => {
      while (!over.signal.aborted) {
        await transact();
        await sleep(pauseMs);
      }
    })(),
  );
  await sleep(minutes * 60_000);
  over.abort();
  const brokerFaults = await injecting;
  proxy.faults.clear();
  const faultsEndedMs = performance.now();
  await Promise.race([working, sleep(longestRecoveryMs, undefined, { ref: false })]);
  // What is still pending counts as pending, whatever closing does to it.
  const outcome = reported.map((transaction) => ({ ...transaction }));
  await client.close();
  const seen = await readCommitted(kafka.bootstrap, topic);
  const recoveryMs = Math.round(performance.now() - faultsEndedMs);
  watched.abort();
  await Promise.all(watching);
  await watchTransport.close();
  const onTheWay = [...proxy.faults.counts].map(
    ([kind, count]) => [kind, count - (faultsBefore.get(kind) ?? 0)] as const,
  );
  return {
    ...transactionFigures(outcome, seen),
    longestHeldMs: Math.round(watch.longestMs),
    recoveryMs,
    faults: Object.fromEntries([...brokerFaults, ...onTheWay]),
  };
}

/** Everything up to a record that is written now into each partition: a reader gets there when nothing before it is open any more. */
async function readCommitted(bootstrap: readonly string[], topic: string): Promise<SeenRecord[]> {
  await using producer = await createProducer({ transport: createKafkaTransport({ brokers: bootstrap }) });
  await producer.sendBatch(
    Array.from({ length: chaosPartitions }, (_, partition) => ({ topic, partition, value: endValue })),
  );
  const consumer = new Kafka({ brokers: [...bootstrap], logLevel: logLevel.NOTHING }).consumer({ groupId: topic });
  await consumer.connect();
  try {
    await consumer.subscribe({ topic, fromBeginning: true });
    return await new Promise((resolve, reject) => {
      const seen: SeenRecord[] = [];
      const ended = new Set<number>();
      const eachMessage = async ({
        partition,
        message,
      }: {
        partition: number;
        message: { offset: string; value: Buffer | null };
      }) => {
        const value = String(message.value);
        if (value === endValue) ended.add(partition);
        else seen.push({ partition, offset: BigInt(message.offset), value });
        if (ended.size === chaosPartitions) resolve(seen);
      };
      consumer.run({ autoCommit: false, eachMessage }).catch(reject);
    });
  } finally {
    await consumer.disconnect();
  }
}
