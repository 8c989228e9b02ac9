import type { ClusterView } from '../cluster/cluster-view.ts';
import type { Observer } from '../observe/observer.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Partition } from '../partition/partition.ts';
import type { StoreWatch } from '../store/store-watch.ts';
import type { HandlerTrace } from './handler-trace.ts';

export interface AttemptParts {
  readonly options: ResolvedOptions;
  readonly cluster: ClusterView;
  readonly observer: Observer;
  readonly partitions: ReadonlyMap<string, Partition>;
  readonly storeWatch: StoreWatch;
  readonly subscription: { exclude(topic: string): void };
  readonly trace: HandlerTrace;
}
