import { listOffsets, offsetFetch } from '@sendonce/kafka-protocol';
import { type PartitionLayout, Unknown } from '../model/facts.ts';
import { byTopic, type Cluster, checkResponse, nameOf } from './cluster.ts';

/** `null` where the group has no commit, or the partition no leader. */
export interface PartitionOffsets {
  readonly topic: string;
  readonly partition: number;
  readonly committed: bigint | null;
  readonly start: bigint | null;
  readonly end: bigint | null;
}

const timestamps = { earliest: -2n, latest: -1n };
/** From version 2, all topics can be requested. From version 8, groups are batched. */
const offsetFetchVersions = { min: 2, max: 7 };

/** The offsets of every partition of the topics in which a group has committed. */
export async function groupOffsets(cluster: Cluster, groupId: string): Promise<PartitionOffsets[]> {
  const coordinator = await cluster.coordinatorOf(groupId);
  const response = await cluster.request(coordinator, offsetFetch, { groupId, topics: null }, offsetFetchVersions);
  checkResponse(response.errorCode);
  const committed = new Map<string, bigint>();
  for (const { name: topic, partitions } of response.topics) {
    for (const { partitionIndex: partition, committedOffset, errorCode } of partitions) {
      checkResponse(errorCode);
      if (committedOffset >= 0n) committed.set(nameOf({ topic, partition }), committedOffset);
    }
  }
  const topics = await cluster.topics(response.topics.map(({ name }) => name));
  const layout = topics.flatMap(({ name, partitions }) => {
    if (partitions instanceof Unknown) throw new Error(`Cannot describe topic ${name}: ${partitions.reason}.`);
    return partitions ?? [];
  });
  // After the commits, so that no commit is beyond its end.
  const starts = await offsetsAt(cluster, layout, timestamps.earliest);
  const ends = await offsetsAt(cluster, layout, timestamps.latest);
  return layout.map(({ topic, partition }) => {
    const of = (offsets: ReadonlyMap<string, bigint>) => offsets.get(nameOf({ topic, partition })) ?? null;
    return { topic, partition, committed: of(committed), start: of(starts), end: of(ends) };
  });
}

async function offsetsAt(
  cluster: Cluster,
  layout: readonly PartitionLayout[],
  timestamp: bigint,
): Promise<Map<string, bigint>> {
  const offsets = new Map<string, bigint>();
  for (const [leader, led] of Map.groupBy(layout, ({ leader }) => leader)) {
    if (leader < 0) continue;
    const topics = byTopic(led).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, timestamp })),
    }));
    const response = await cluster.request(leader, listOffsets, { replicaId: -1, topics });
    for (const { name: topic, partitions } of response.topics) {
      for (const { partitionIndex: partition, errorCode, offset } of partitions) {
        checkResponse(errorCode);
        offsets.set(nameOf({ topic, partition }), offset);
      }
    }
  }
  return offsets;
}
