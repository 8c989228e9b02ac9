import type { ClusterView } from './cluster/cluster-view.ts';
import type { Coordinator } from './group/coordinator.ts';
import type { Membership } from './group/membership.ts';
import type { Observer } from './observe/observer.ts';
import type { OngoingErrors } from './observe/ongoing-errors.ts';
import type { Supervisor } from './observe/supervisor.ts';
import type { ResolvedOptions } from './options.ts';
import type { Driver } from './partition/driver.ts';
import type { Partition } from './partition/partition.ts';
import type { Subscription } from './subscription.ts';

/** The objects that a consumer creates first, and gives to its other components. */
export interface SharedParts {
  readonly cluster: ClusterView;
  readonly coordinator: Coordinator;
  readonly driver: Driver | undefined;
  readonly errors: OngoingErrors;
  readonly membership: Membership;
  readonly observer: Observer;
  /** The assigned partitions by name. */
  readonly partitions: ReadonlyMap<string, Partition>;
  readonly subscription: Subscription;
  readonly supervisor: Supervisor;
}

export type OptionsAndParts = ResolvedOptions & SharedParts;
