import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { topic } from './payments.ts';
import type { Stage } from './stage.ts';

/** For a producer whose warnings would only repeat what the scene says. */
export const silentLogger = { info: (): void => {}, warn: (): void => {} };

/** Starts a broker with an empty log. Its producer IDs begin at 5001, so that nobody takes one for an offset or a sequence number. */
export function startCluster(stage: Stage): MemoryCluster {
  return createMemoryCluster({
    runtime: stage.runtime,
    topics: { [topic]: {} },
    latencyMs: 5,
    firstProducerId: 5001,
    producerIdBlockSize: 1,
  });
}

/** The numbers of the payments in the log, in order. */
export function storedPayments(cluster: MemoryCluster): number[] {
  return cluster.records(topic).map(({ value }) => Number(/payment-(\d+)/.exec(String(value))?.[1]));
}
