import type { Runtime } from '@sendonce/kafka-protocol/common';
import { within } from '@sendonce/kafka-protocol/common';
import type { ClusterView } from '../cluster/cluster-view.ts';
import type { Partition } from './partition.ts';

/** The broker that serves metadata may be frozen. The tag of a commit still keeps its offset from the wrong topic. */
const waitMaxMs = 300;

/** Refreshes metadata, which replaces the partitions of recreated topics. Never rejects. */
export async function confirmTopics(
  { cluster, runtime }: { readonly cluster: ClusterView; readonly runtime: Runtime },
  partitions: readonly Partition[],
): Promise<void> {
  await within(waitMaxMs, Promise.allSettled([cluster.refreshAfterNow()]), runtime);
  for (const partition of partitions) partition.confirmTopic(runtime.monotonicMs());
}
