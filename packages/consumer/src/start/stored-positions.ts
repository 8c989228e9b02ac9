import { SendonceError, within, withoutPauses } from '@sendonce/foundation';
import { isOfOtherCluster } from '../cluster/topic-tag.ts';
import type { StoredPosition } from '../model/positions.ts';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { textOf } from '../observe/error-text.ts';
import { decodeMetadata } from '../partition/commit-metadata.ts';
import type { GroupOffset } from '../partition/start-offsets.ts';
import type { Lookup } from './start-at.ts';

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
  const { cluster } = lookup;
  const uncommitted = partitions.filter((each) => !committed.has(nameOf(each)));
  const positions = await readPositions(lookup, uncommitted);
  if (positions.length === 0) return committed;
  // With an outdated topic ID, a deleted topic's position would be applied to the recreated topic.
  await cluster.refreshAfterNow();
  const all = new Map(committed);
  for (const { topicId, ...position } of positions) {
    const offset = { ...position, ...decodeMetadata(position.metadata) };
    const current = cluster.incarnationOf(position.topic);
    // While the topic is unknown, the commit's topic tag keeps its partition from starting.
    if (current === undefined || current.topicId === topicId) all.set(nameOf(position), offset);
    else cluster.noteRecreated(position.topic, isOfOtherCluster(offset.topicTag, current.tag));
  }
  return all;
}

async function readPositions(
  { dedup, groupId, runtime, timeoutMs }: Lookup,
  partitions: readonly TopicPartition[],
): Promise<readonly StoredPosition[]> {
  if (dedup?.positions === undefined || partitions.length === 0) return [];
  try {
    const reading = dedup.positions.read(groupId, partitions);
    const hasResponded = await within(timeoutMs, Promise.allSettled([reading]), withoutPauses(runtime));
    if (!hasResponded) throw new Error(`no response within ${timeoutMs} ms`);
    return await reading;
  } catch (cause) {
    const what = `Cannot read the group's positions from the dedup store: ${textOf(cause)}`;
    throw new SendonceError(what, { code: 'OFFSETS_UNKNOWN', retriable: true, cause });
  }
}
