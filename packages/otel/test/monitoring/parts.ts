import { type Client, createClient } from '@sendonce/client';
import { type Consumer, type ConsumerOptions, createConsumer } from '@sendonce/consumer';
import { encodeSkips, skipGroupOf } from '@sendonce/consumer/operations';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { offsetCommit } from '@sendonce/kafka-protocol';
import { lookUpCoordinator } from '@sendonce/kafka-protocol/transport';
import { createOutbox, type OutboxRecord, type RelayOptions } from '@sendonce/outbox';
import { createProducer, type Producer, type ProducerOptions } from '@sendonce/producer-core';
import type { Process, World } from './scenario.ts';

export const logger = { info(): void {}, warn(): void {} };
export const payment = { topic: 'payments', value: '20.00 EUR' };
/** Fewer idle requests than by default make an hour of virtual time quick. */
export const ledger = { groupId: 'ledger', topics: ['payments'], fetchMaxWaitMs: 2_000 };
/** The deduplicator waits in real time, which a loaded machine must not use up. */
export const patientDedup = { storeTimeoutMs: 600_000, leaseMs: 600_000, waitMs: 600_000 };

export function connected({
  cluster,
  runtime,
}: World): Pick<ConsumerOptions, 'transport' | 'runtime' | 'logger'> & Pick<ProducerOptions, 'transport' | 'logger'> {
  return { transport: cluster.transport(), runtime, logger };
}

export async function startProducer(
  { world, telemetry, own }: Process,
  options: Partial<ProducerOptions> = {},
): Promise<Producer> {
  return own(await createProducer({ ...connected(world), hooks: telemetry.producerHooks, ...options }));
}

export async function startConsumer(
  { world, telemetry, own }: Process,
  options: Partial<ConsumerOptions> = {},
): Promise<Consumer> {
  return own(
    await createConsumer({ ...connected(world), ...ledger, hooks: telemetry.consumerHooks, handle() {}, ...options }),
  );
}

/** A relay asks its database several times a second. Timers that fire late make an hour of that quick. */
function slowRelay({ runtime }: World): Omit<RelayOptions, 'producer'> {
  const { monotonicMs, wallClockMs, cancel, endOfTurn, random } = runtime;
  const schedule: typeof runtime.schedule = (delayMs, callback) =>
    runtime.schedule(delayMs === 0 ? 0 : Math.max(delayMs, 10_000), callback);
  return { leaseMs: 45_000, runtime: { monotonicMs, wallClockMs, cancel, endOfTurn, random, schedule } };
}

export const addRow = ({ db }: World, record: OutboxRecord): Promise<unknown> =>
  db.transaction((transaction) => createOutbox({ db }).add(transaction, record));

export async function startRelay(process: Process, isReachable: () => boolean = () => true): Promise<void> {
  const { db } = process.world;
  await createOutbox({ db }).ensureSchema();
  const refused = Object.assign(new Error('Postgres is down.'), { code: 'ECONNREFUSED' });
  const exec = (sql: string): Promise<unknown> => (isReachable() ? db.exec(sql) : Promise.reject(refused));
  const outbox = createOutbox({ db: { exec }, hooks: process.telemetry.outboxHooks });
  const producer = await startProducer(process);
  process.own(outbox.startRelay({ producer, logger, ...slowRelay(process.world) }));
}

export async function startClient({ world, telemetry, own }: Process): Promise<Client> {
  const { cluster, db, runtime } = world;
  return own(
    await createClient({
      kafka: cluster,
      postgres: db,
      migrate: true,
      telemetry,
      logger,
      producer: { runtime },
      relay: false,
    }),
  );
}

export function deduplicator({ telemetry }: Process): NonNullable<ConsumerOptions['dedup']> {
  return createDeduplicator({
    store: memoryStore(),
    namespace: 'ledger',
    hooks: telemetry.dedupHooks,
    ...patientDedup,
  });
}

/** Does what `sendonce pause` or `resume` does. */
export async function setPaused({ cluster }: World, isPaused: boolean): Promise<void> {
  const [transport, groupId] = [cluster.transport(), skipGroupOf(ledger.groupId)];
  await transport.connect();
  const options = { timeoutMs: 30_000, connection: 'pause' };
  const { nodeId } = await lookUpCoordinator(transport, { key: groupId, keyType: 0 }, options);
  const committedMetadata = encodeSkips([], { isPaused, isForGroup: true, atMs: Math.floor(Date.now()) });
  const topics = [{ name: payment.topic, partitions: [{ partitionIndex: 0, committedOffset: 0n, committedMetadata }] }];
  await transport.request(
    nodeId,
    offsetCommit,
    { groupId, generationIdOrMemberEpoch: -1, topics },
    { ...options, versions: { min: 2, max: 9 } },
  );
  await transport.close();
}

/** Sends from another service, which has no telemetry. */
export async function sendFromOutside(
  world: World,
  records: readonly Parameters<Producer['send']>[0][],
): Promise<void> {
  await using producer = await createProducer(connected(world));
  await Promise.all(records.map((record) => producer.send(record)));
}
