import type { PGlite } from '@electric-sql/pglite';
import { createOutbox } from '@sendonce/outbox';
import { createProducer } from '@sendonce/producer-core';
import type { SimulatedRuntime } from '@sendonce/producer-core/testing';
import { type ProduceRequest, type Transport, TransportError } from '@sendonce/producer-core/transport';
import type { MemoryCluster } from '@sendonce/transport-memory';

export interface TakeoverWorld {
  readonly db: PGlite;
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  /** The produce requests that a dead network path still holds. */
  readonly held: { readonly brokerId: number; readonly request: ProduceRequest }[];
}

/** One process with a relay. */
export interface Instance {
  /** Whether its path to Kafka is dead. A request that is written to it arrives later, whatever the process does meanwhile. */
  isCutFromKafka: boolean;
  isCutFromPostgres: boolean;
  isActive(): boolean;
  /** Why its producer has stopped, if it has. */
  failure(): string | null;
  close(): Promise<void>;
}

const logger = (): void => {};

export async function startInstance({ db, runtime, cluster, held }: TakeoverWorld): Promise<Instance> {
  const path = cluster.transport();
  const lost = (): Promise<never> =>
    new Promise((_, reject) =>
      runtime.schedule(1_000, () => reject(new TransportError('The request timed out.', { sent: 'maybe' }))),
    );
  const cuts = { isCutFromKafka: false, isCutFromPostgres: false };
  const transport: Transport = {
    connect: (signal) => path.connect(signal),
    close: () => path.close(),
    metadata: (...request) => (cuts.isCutFromKafka ? lost() : path.metadata(...request)),
    initProducerId: () => (cuts.isCutFromKafka ? lost() : path.initProducerId()),
    produce(brokerId, request) {
      if (!cuts.isCutFromKafka) return path.produce(brokerId, request);
      const partitions = request.partitions.map((each) => ({ ...each, batch: Buffer.from(each.batch) }));
      held.push({ brokerId, request: { ...request, partitions, beforeWrite: undefined } });
      return lost();
    },
  };
  const timeouts = { requestTimeoutMs: 1_000, deliveryTimeoutMs: 2_500 };
  const producer = await runtime.runUntilSettled(createProducer({ transport, runtime, logger, ...timeouts }));
  const exec = (sql: string) => (cuts.isCutFromPostgres ? Promise.reject(new Error('No route to host')) : db.exec(sql));
  const relay = createOutbox({ db: { exec } }).startRelay({
    producer,
    runtime,
    logger,
    leaseMs: 2_000,
    pollIntervalMs: 400,
  });
  return Object.assign(cuts, {
    isActive: () => relay.health().state === 'active',
    failure: () => (producer.state === 'ready' ? null : producer.health().reason),
    async close() {
      await runtime.runUntilSettled(relay.close({ timeoutMs: 0 }));
      await runtime.runUntilSettled(producer.close({ timeoutMs: 0 }));
    },
  });
}
