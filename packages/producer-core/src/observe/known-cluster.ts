// An outbox's relay must know its producer's cluster, also behind a pool or an application's wrapper. Those pass `health()` on, so the
// cluster travels with its result. The property is hidden, since health is served over HTTP.
import type { Transport } from '@sendonce/kafka-protocol/transport';
import type { ProducerHealth } from './health.ts';

export type KnownCluster = Partial<Pick<Transport, 'clusterId' | 'metadata'>>;

const clusterKey = Symbol.for('sendonce.knownCluster');

export function withCluster(health: ProducerHealth, cluster: KnownCluster): ProducerHealth {
  return Object.defineProperty(health, clusterKey, { value: cluster });
}

/** @hidden Returns what a producer knows of its cluster, or `null` unless it is ready. */
export function clusterBehind(health: ProducerHealth & { readonly [clusterKey]?: KnownCluster }): KnownCluster | null {
  return health.state === 'ready' ? (health[clusterKey] ?? {}) : null;
}
