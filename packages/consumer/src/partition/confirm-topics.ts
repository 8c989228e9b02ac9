import type { Runtime } from '@sendonce/foundation';
import { within } from '@sendonce/foundation';
import type { ClusterView } from '../cluster/cluster-view.ts';
import type { Partition } from './partition.ts';

/**
 * The longest wait for metadata, since the broker that serves it may be frozen. A commit that goes ahead without fresh metadata is still
 * safe: its topic tag keeps the offset from being applied to a recreated topic.
 */
const waitMaxMs = 300;

/**
 * Refreshes metadata to check that the partitions' topics were not deleted and recreated. If a topic was, the refresh replaces its
 * `Partition` objects with new ones. Never rejects.
 */
export async function confirmTopics(
  { cluster, runtime }: { readonly cluster: ClusterView; readonly runtime: Runtime },
  partitions: readonly Partition[],
): Promise<void> {
  await within(waitMaxMs, Promise.allSettled([cluster.refreshAfterNow()]), runtime);
  for (const partition of partitions) partition.confirmTopic(runtime.monotonicMs());
}
