/** Decides whether a process may use an outbox, from the home that the outbox has recorded. See rule O5 (an outbox has one home). */
import { isLocalKafka } from '@sendonce/foundation';
import type { ClusterMetadata } from '@sendonce/producer-core/transport';

export interface KafkaCluster {
  /** It is `null` if the brokers report none. Such a cluster is never compared or recorded. */
  readonly id: string | null;
  /** The address of one advertised broker, `memory`, or `null` if it is unknown. */
  readonly address: string | null;
  readonly isLocal: boolean;
}

/** What an outbox has recorded about itself. */
export interface Home {
  readonly id: string;
  /** Whether the tables were created elsewhere, and have come here through a dump, a template or logical replication. */
  readonly isCopy: boolean;
  /** The name of the database in which they were recorded. */
  readonly database: string;
  /** The cluster to which the events go; `null` until a process has reached Kafka. */
  readonly cluster: KafkaCluster | null;
}

/** Facts that cost further requests, and privileges that a role which only publishes lacks. */
export interface OutboxUse {
  hasEvents(): Promise<boolean>;
  isLeaseRenewed(): Promise<boolean>;
}

/** With `record`, the process writes the present place and cluster. With `record-anew`, it also gives the outbox a new ID. */
export type Verdict = 'at-home' | 'record' | 'record-anew' | 'other-cluster' | 'copy-with-events';

export function clusterFrom({ clusterId, brokers = [] }: Partial<ClusterMetadata>): KafkaCluster {
  const isInMemory = isLocalKafka({ clusterId, brokers: [] });
  const [first = null] = brokers.map(({ host, port }) => `${host}:${port}`).sort();
  return {
    id: clusterId ?? null,
    address: isInMemory ? 'memory' : first,
    isLocal: isLocalKafka({ clusterId, brokers }),
  };
}

export const clusterText = ({ id, address }: KafkaCluster): string =>
  address === null ? `${id}` : `${id} (${address})`;

/** Whether the outbox is where it was, and has recorded this cluster. That is the usual case, and needs nothing else from Kafka. */
export function isAtHome({ isCopy, cluster }: Home, clusterId: string | undefined): boolean {
  return !isCopy && cluster !== null && cluster.id === clusterId && cluster.address !== null;
}

export function isElsewhere({ cluster: recorded }: Home, { id }: KafkaCluster): boolean {
  return recorded !== null && id !== null && recorded.id !== id;
}

/** `admitted` is the home as it was when this process last passed the check. */
export async function judge(
  home: Home,
  cluster: KafkaCluster,
  admitted: Home | null,
  use: OutboxUse,
): Promise<Verdict> {
  const { cluster: recorded, isCopy } = home;
  const isMoved = isElsewhere(home, cluster);
  if (!isCopy && !isMoved) return cluster.id !== null && isLessKnown(recorded, cluster) ? 'record' : 'at-home';
  // A running process has seen its own database and cluster replaced at their addresses, so it vouches for the move. A cluster that has
  // become local, or has ceased to be, is rather a tunnel that has closed or opened.
  const hasFollowed = recorded?.id === admitted?.cluster?.id && recorded?.isLocal === cluster.isLocal;
  if (admitted?.id === home.id && (!isMoved || hasFollowed)) return 'record';
  if (isCopy) return recorded !== null && (await use.hasEvents()) ? 'copy-with-events' : 'record-anew';
  // Developers and tests replace their cluster all the time, and keep the database.
  const isReset = recorded!.isLocal && cluster.isLocal;
  const keepsEvents = isReset && (recorded!.address === cluster.address || !(await use.hasEvents()));
  return keepsEvents && !(await use.isLeaseRenewed()) ? 'record' : 'other-cluster';
}

function isLessKnown(recorded: KafkaCluster | null, cluster: KafkaCluster): boolean {
  return recorded === null || (recorded.address === null && cluster.address !== null);
}
