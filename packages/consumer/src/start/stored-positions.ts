import { isOfOtherCluster } from '../cluster/topic-tag.ts';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { decodeMetadata } from '../partition/commit-metadata.ts';
import type { GroupOffset } from '../partition/start-offsets.ts';
import type { Lookup } from './start-at.ts';
import { askStore } from './store-request.ts';

/**
 * Adds to the group's commits the copies that the deduplicator's store has for those of `partitions` whose offsets Kafka has deleted. A
 * copy has its commit's leader epoch and metadata, so a truncated log, held keys and added partitions are treated as after any restart.
 *
 * An offset in Kafka always wins, because resets, other clients and earlier releases write no copy.
 * @throws {SendonceError} `OFFSETS_UNKNOWN` if the store is unavailable. Starting at `from` instead would repeat or skip events.
 */
export async function withStoredPositions(
  lookup: Lookup,
  partitions: readonly TopicPartition[],
  committed: ReadonlyMap<string, GroupOffset>,
): Promise<ReadonlyMap<string, GroupOffset>> {
  const { cluster, dedup, groupId, runtime, timeoutMs } = lookup;
  const store = dedup?.positions;
  const uncommitted = partitions.filter((each) => !committed.has(nameOf(each)));
  if (store === undefined || uncommitted.length === 0) return committed;
  const positions = await askStore(() => store.read(groupId, uncommitted), timeoutMs, runtime);
  if (positions.length === 0) return committed;
  // With an outdated topic ID, a deleted topic's position would be applied to the recreated topic.
  await cluster.refreshAfterNow();
  const all = new Map(committed);
  for (const { topicId, ...position } of positions) {
    const offset = { ...position, ...decodeMetadata(position.metadata) };
    const current = cluster.incarnationOf(position.topic);
    // A position of a topic that metadata has not shown yet is kept. `startFresh` does not use it before its topic tag can be checked.
    if (current === undefined || current.topicId === topicId) all.set(nameOf(position), offset);
    else cluster.noteRecreated(position.topic, isOfOtherCluster(offset.topicTag, current.tag));
  }
  return all;
}
