import type { Runtime } from '@sendonce/foundation';
import { within } from '@sendonce/foundation';
import type { ClusterView } from '../cluster/cluster-view.ts';
import type { Partition } from './partition.ts';

/**
 * The longest that a commit waits for fresh metadata, since the broker that serves it may be frozen. Going ahead without it is still safe:
 * the commit has a digest of the topic's ID, which keeps the offset from being applied to a recreated topic.
 */
const waitMaxMs = 300;

/**
 * Refreshes metadata to check that the partitions' topics were not deleted and recreated. If a topic was, the refresh replaces its
 * `Partition` objects with new ones. Never rejects: the topics also count as confirmed if the refresh fails or exceeds `waitMaxMs`.
 */
export async function confirmTopics(
  { cluster, runtime }: { readonly cluster: ClusterView; readonly runtime: Runtime },
  partitions: readonly Partition[],
): Promise<void> {
  await within(waitMaxMs, Promise.allSettled([cluster.refreshAfterNow()]), runtime);
  for (const partition of partitions) partition.confirmTopic(runtime.monotonicMs());
}
