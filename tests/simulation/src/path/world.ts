import type { PGlite } from '@electric-sql/pglite';
import { createOutbox, type Outbox } from '@sendonce/outbox';
import { createProducer, type Producer, type ProducerRecord } from '@sendonce/producer-core';
import type { SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { MemoryCluster } from '@sendonce/transport-memory';
import type { Coverage } from '../coverage.ts';
import type { Rng } from '../rng.ts';
import type { ServiceDatabase } from './database.ts';
import type { PathPlan } from './plan.ts';

/** What the services of one run share. */
export interface PathWorld {
  readonly plan: PathPlan;
  readonly db: PGlite;
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  readonly rng: Rng;
  readonly coverage: Coverage;
  /** When a handler last ran, or a fault last happened. */
  activeAtMs: number;
}

export const quiet = { info(): void {}, warn(): void {} };

export function sleep({ runtime }: PathWorld, delayMs: number): Promise<void> {
  return new Promise((resolve) => void runtime.schedule(delayMs, resolve));
}

/** A service's one producer, for its relay and its retry topics. */
export function serviceProducer({ plan, cluster, runtime }: PathWorld, name: string): Promise<Producer> {
  return createProducer({
    transport: cluster.transport(),
    idempotencyKey: plan.hasKeyFunction ? ({ key }: ProducerRecord) => String(key) : undefined,
    runtime: runtime.fork(`${name} producer`),
    logger: quiet,
  });
}

export interface RelayedOutbox {
  readonly outbox: Outbox;
  close(): Promise<void>;
}

export async function startOutbox(
  { db, runtime }: PathWorld,
  { schema }: ServiceDatabase,
  producer: Producer,
): Promise<RelayedOutbox> {
  const outbox = createOutbox({ db, table: `${schema}.outbox` });
  await outbox.ensureSchema();
  const relay = outbox.startRelay({
    producer,
    pollIntervalMs: 400,
    runtime: runtime.fork(`${schema} relay`),
    logger: quiet,
  });
  return { outbox, close: () => relay.close() };
}
