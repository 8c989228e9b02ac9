import type { Runtime } from '@sendonce/kafka-protocol/common';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import type { ClusterView } from '../cluster/cluster-view.ts';
import type { Coordinator } from '../group/coordinator.ts';
import type { MessageDeduplicator } from '../model/deduplicator.ts';
import type { RetryTopic } from '../model/retry-topic.ts';
import type { StartPosition } from '../model/topic-partition.ts';
import type { Observer } from '../observe/observer.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { Supervisor } from '../observe/supervisor.ts';
import type { Driver } from './driver.ts';
import type { MemoryLimits } from './memory-budget.ts';
import type { Partition } from './partition.ts';

/** What all components of a consumer share: its options, and the collaborators that exist first. Each extends it by its own. */
export interface Parts extends MemoryLimits {
  readonly groupId: string;
  readonly topics: readonly string[];
  readonly delays: readonly RetryTopic[];
  readonly from: StartPosition;
  readonly isolation: 'read_committed' | 'read_uncommitted';
  readonly onRemovedMessages: 'continue' | 'block' | 'go-on';
  readonly dedup: MessageDeduplicator<object, object> | undefined;
  readonly rack: string | undefined;
  readonly requestTimeoutMs: number | undefined;
  readonly metadataMaxAgeMs: number;
  readonly fetchMaxWaitMs: number;
  readonly fetchMinBytes: number;

  readonly runtime: Runtime;
  readonly transport: ProtocolTransport;
  readonly observer: Observer;
  readonly errors: OngoingErrors;
  readonly supervisor: Supervisor;
  readonly cluster: ClusterView;
  readonly coordinator: Coordinator;
  /** The assigned partitions by name. */
  readonly partitions: ReadonlyMap<string, Partition>;
  /** Set by `startDriven`, in place of a handler. */
  readonly driver?: Driver | undefined;
}
