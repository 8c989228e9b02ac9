import type { SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { ClusterEvent, MemoryCluster } from '@sendonce/transport-memory';
import type { Plan } from './plan.ts';

/** The simulated environment of a run. */
export interface Environment {
  readonly plan: Plan;
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  /** All events that the checks go by: the cluster itself keeps only its last ones. */
  readonly clusterEvents: readonly ClusterEvent[];
}
