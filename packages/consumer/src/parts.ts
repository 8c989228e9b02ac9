import type { ClusterView } from './cluster/cluster-view.ts';
import type { Coordinator } from './group/coordinator.ts';
import type { Observer } from './observe/observer.ts';
import type { OngoingErrors } from './observe/ongoing-errors.ts';
import type { ResolvedOptions } from './options.ts';
import type { Partition } from './partition/partition.ts';

/** What all components of a consumer share: its options, and the collaborators that exist first. Each extends it by its own. */
export interface Parts extends ResolvedOptions {
  readonly observer: Observer;
  readonly errors: OngoingErrors;
  readonly cluster: ClusterView;
  readonly coordinator: Coordinator;
  /** The assigned partitions by name. */
  readonly partitions: ReadonlyMap<string, Partition>;
}
