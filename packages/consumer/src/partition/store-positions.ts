import { type GroupPosition, type NamespacePositions, type Runtime, within } from '@sendonce/foundation';
import type { Partition } from './partition.ts';

interface Entry {
  readonly committedOffset: bigint;
  readonly committedLeaderEpoch: number;
  readonly committedMetadata: string;
}

/** How long a commit to Kafka waits for its offsets to be copied to the deduplicator's store. A slower write continues in the background. */
const waitMs = 250;

/**
 * Copies the offsets of a Kafka commit to a store such as Redis before it is sent, so that `start/stored-positions.ts` can resume from them
 * if Kafka has deleted the group's offsets. Resolves with the partitions that may still be committed.
 *
 * A failed copy does not delay the commit, which would only add redeliveries. The store's outage is reported by the events that wait for
 * it. Unchanged offsets are committed again too, so their copies repair a failed write, an emptied store, and a former owner's late write.
 *
 * @limit Redis: On brokers without topic IDs, as before Kafka 2.8, Redis keeps no positions. A group that is stopped for longer than
 * `offsets.retention.minutes` then starts at `from`, and repeats the events whose idempotency keys have expired. Without an ID, a position
 * could belong to a deleted topic of the same name. Raise that setting.
 */
export async function storePositions(
  store: NamespacePositions,
  { groupId, runtime }: { readonly groupId: string; readonly runtime: Runtime },
  partitions: readonly Partition[],
  commits: ReadonlyMap<string, { readonly entry: Entry }>,
): Promise<Partition[]> {
  const positions = partitions.flatMap(({ name, topic, topicId, partition }): GroupPosition[] => {
    // Without a topic ID, the stored offset could later be applied to a recreated topic of the same name, and skip its records.
    if (topicId === undefined) return [];
    const { entry } = commits.get(name)!;
    const { committedLeaderEpoch: leaderEpoch, committedMetadata: metadata } = entry;
    return [{ topic, topicId, partition, offset: Number(entry.committedOffset), leaderEpoch, metadata }];
  });
  await within(waitMs, Promise.allSettled([store.write(groupId, positions)]), runtime);
  return partitions.filter((partition) => partition.commits.isCommittable);
}
