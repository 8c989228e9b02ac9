import { offsetCommit } from '@sendonce/kafka-protocol';
import type { PartitionLayout } from '../model/facts.ts';
import { type Cluster, checkResponse, nameOf } from './cluster.ts';

/** Offsets by `topic-partition`. */
export type Offsets = ReadonlyMap<string, bigint>;

export interface Commits {
  readonly topics: readonly string[];
  readonly offsets: Offsets;
  /** By `topic-partition`. */
  readonly metadata: ReadonlyMap<string, string>;
  /** The same in the form that `commitOffsets` takes. */
  readonly commits: readonly Commit[];
}

/** A partition without a leader is in neither. */
export interface LogBounds {
  readonly starts: Offsets;
  readonly ends: Offsets;
}

export const timestamps = { earliest: -2n, latest: -1n };

export function commitsOf(cluster: Cluster, groupId: string): Promise<Commits> {
  return cluster.retried(async () => {
    const coordinator = await cluster.coordinatorOf(groupId);
    const response = await cluster.admin(coordinator).fetchOffsets(groupId, 'all', {});
    checkResponse(response.errorCode);
    const offsets = new Map<string, bigint>();
    const metadata = new Map<string, string>();
    const commits: Commit[] = [];
    for (const { name: topic, partitions } of response.topics) {
      for (const { partitionIndex: partition, committedOffset: offset, metadata: text, ...rest } of partitions) {
        checkResponse(rest.errorCode);
        if (text) metadata.set(nameOf({ topic, partition }), text);
        if (offset < 0n) continue;
        offsets.set(nameOf({ topic, partition }), offset);
        commits.push({ topic, partition, offset, metadata: text ?? '', leaderEpoch: rest.committedLeaderEpoch });
      }
    }
    return { topics: response.topics.map(({ name }) => name), offsets, metadata, commits };
  });
}

export interface Commit extends Pick<PartitionLayout, 'topic' | 'partition'> {
  readonly offset: bigint | number;
  readonly metadata: string;
  readonly leaderEpoch?: number;
}

/** Later versions name a topic by its ID. */
const offsetCommitVersions = { min: 2, max: 9 };

/** Commits from outside the group. Kafka refuses that with `UNKNOWN_MEMBER_ID` while the group has a member. */
export function commitOffsets(cluster: Cluster, groupId: string, commits: readonly Commit[]): Promise<void> {
  const topics = Array.from(
    Map.groupBy(commits, ({ topic }) => topic),
    ([name, own]) => ({
      name,
      partitions: own.map(({ partition, offset, metadata, leaderEpoch = -1 }) => ({
        partitionIndex: partition,
        committedOffset: BigInt(offset),
        committedLeaderEpoch: leaderEpoch,
        committedMetadata: metadata,
      })),
    }),
  );
  const request = { groupId, generationIdOrMemberEpoch: -1, topics };
  return cluster.retried(async () => {
    const coordinator = await cluster.coordinatorOf(groupId);
    const response = await cluster.request(coordinator, offsetCommit, request, offsetCommitVersions);
    for (const { errorCode } of response.topics.flatMap(({ partitions }) => partitions)) checkResponse(errorCode);
  });
}

/** Read it after the commits, so that no commit is beyond its end. */
export async function boundsOf(cluster: Cluster, layout: readonly PartitionLayout[]): Promise<LogBounds> {
  const starts = await offsetsAt(cluster, layout, timestamps.earliest);
  return { starts, ends: await offsetsAt(cluster, layout, timestamps.latest) };
}

/** -1 where no record is as late as `timestamp`. With `isCommitted`, a log ends at its first open transaction. */
export function offsetsAt(
  cluster: Cluster,
  layout: readonly PartitionLayout[],
  timestamp: bigint,
  isCommitted = false,
): Promise<Offsets> {
  return cluster.retried(async (isRetry) => {
    const offsets = new Map<string, bigint>();
    const current = isRetry ? await cluster.withCurrentLeaders(layout) : layout;
    for (const [leader, led] of Map.groupBy(current, ({ leader }) => leader)) {
      if (leader < 0) continue;
      for (const { name, errorCode, offset } of await cluster.admin(leader).listOffsets(led, timestamp, isCommitted)) {
        checkResponse(errorCode);
        offsets.set(name, offset);
      }
    }
    return offsets;
  });
}
