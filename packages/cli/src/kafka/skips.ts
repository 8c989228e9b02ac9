/** The skips of a group are the metadata of a second group's commits. See `partition/skips.ts` in the consumer. */
import { encodeSkips, type Skip, skipGroupOf, skipsIn } from '@sendonce/consumer/program';
import { offsetCommit, protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { PartitionLayout } from '../model/facts.ts';
import { type Cluster, checkResponse } from './cluster.ts';
import { commitsOf } from './offsets.ts';

/** By `topic-partition`, oldest first. */
export type Skips = ReadonlyMap<string, readonly Skip[]>;

/** Later versions name a topic by its ID. */
const offsetCommitVersions = { min: 2, max: 9 };

export const isSkipGroup = (id: string): boolean => id.endsWith(skipGroupOf(''));

export async function readSkips(cluster: Cluster, group: string): Promise<Skips> {
  const { metadata } = await commitsOf(cluster, skipGroupOf(group));
  return new Map(Array.from(metadata, ([name, text]) => [name, skipsIn(text)]));
}

/** Replaces the partition's skips. Nothing reads the commit's offset, so it is the log's `end`, at which lag monitors see the least lag. */
export async function writeSkips(
  cluster: Cluster,
  group: string,
  layout: PartitionLayout,
  end: bigint,
  skips: readonly Skip[],
): Promise<void> {
  const { topic, partition } = layout;
  const groupId = skipGroupOf(group);
  const entry = { partitionIndex: partition, committedOffset: end, committedMetadata: encodeSkips(skips) };
  const request = { groupId, generationIdOrMemberEpoch: -1, topics: [{ name: topic, partitions: [entry] }] };
  const isTooLong = await cluster.retried(async () => {
    const coordinator = await cluster.coordinatorOf(groupId);
    const { topics } = await cluster.request(coordinator, offsetCommit, request, offsetCommitVersions);
    const { errorCode } = topics[0]!.partitions[0]!;
    if (errorCode === protocolErrorCodes.OFFSET_METADATA_TOO_LARGE && skips.length > 1) return true;
    checkResponse(errorCode);
    return false;
  });
  // Brokers that allow less metadata than the default keep fewer of the oldest skips.
  if (isTooLong) await writeSkips(cluster, group, layout, end, skips.slice(1));
}
