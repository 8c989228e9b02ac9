import { defaultRequestTimeoutMs, type Runtime, SendonceError } from '@sendonce/foundation';
import { protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { Admin } from '../cluster/admin.ts';
import type { ClusterView } from '../cluster/cluster-view.ts';
import type { Requests, WatchedOptions } from '../cluster/request-watch.ts';
import { areIncarnationsOfOneTopic, haveOneTopicId } from '../cluster/topic-tag.ts';
import { unlessMoved } from '../cluster/unless-moved.ts';
import type { Coordinator } from '../group/coordinator.ts';
import { GroupLookupError } from '../group/group-errors.ts';
import { nameOf, type StartPosition, type TopicPartition } from '../model/topic-partition.ts';
import { type CommitMetadata, decodeMetadata, withoutExtension } from './commit-metadata.ts';
import type { Position } from './leader-epochs.ts';

// With `from: 'latest'`, a restart would skip messages unless the partition's start offset had been committed. That commit also records the
// topic's partition count, so that partitions that are added later are read in full (`initialCountOf` in `start/uncommitted.ts`).

export interface GroupOffset extends TopicPartition, Position, CommitMetadata {
  readonly metadata?: string | null;
}

const requestOptions = { timeoutMs: defaultRequestTimeoutMs, checkAfterMs: 5_000, connection: 'offsets' };

/** ListOffsets uses -1 for the log end and -2 for its start. */
function timestampOf(position: StartPosition): bigint {
  if (position === 'latest') return -1n;
  return position === 'earliest' ? -2n : BigInt(Math.max(0, position.getTime()));
}

export interface GroupLookup {
  readonly coordinator: Coordinator;
  readonly groupId: string;
  /** If a cluster view is given, offsets that were committed for a deleted topic of the same name are omitted. */
  readonly cluster?: ClusterView;
}

/**
 * Fetches the group's committed offsets by partition name, omitting partitions without one. With `isStable`, it fails with a retriable
 * error while an open transaction is about to commit one of them. Other members may have such transactions at any time.
 */
export async function committedOffsets(
  { coordinator, groupId, cluster }: GroupLookup,
  partitions: readonly TopicPartition[] | 'all',
  { isStable = partitions !== 'all' }: { readonly isStable?: boolean } = {},
): Promise<Map<string, GroupOffset>> {
  // Without `isStable`, an offset that a pending transaction commits would be missed, and its messages redelivered.
  const response = await coordinator.admin.fetchOffsets(groupId, partitions, { isStable });
  const found = new Map<string, GroupOffset>();
  const check = (errorCode: number): void => {
    if (coordinator.actionFor(errorCode) === 'none') return;
    throw new GroupLookupError("Cannot fetch the group's committed offsets", 'OFFSETS_UNKNOWN', errorCode);
  };
  check(response.errorCode);
  for (const { name, partitions: members } of response.topics) {
    for (const { partitionIndex, committedOffset, committedLeaderEpoch, metadata, errorCode } of members) {
      check(errorCode);
      if (committedOffset < 0n) continue;
      const partition = { topic: name, partition: partitionIndex };
      found.set(nameOf(partition), {
        ...partition,
        offset: Number(committedOffset),
        leaderEpoch: committedLeaderEpoch,
        metadata,
        ...decodeMetadata(metadata),
      });
    }
  }
  if (cluster !== undefined) await dropOfOtherTopics(found, cluster);
  return found;
}

async function dropOfOtherTopics(offsets: Map<string, GroupOffset>, cluster: ClusterView): Promise<void> {
  const tagOf = (topic: string) => cluster.incarnationOf(topic)?.tag ?? null;
  const doubtful = [...offsets.values()].filter(
    ({ topic, topicTag }) => topicTag !== null && topicTag !== tagOf(topic) && cluster.isFollowed(topic),
  );
  // A commit's topic tag, a digest of the topic's ID, may differ because the topic was recreated, or because cached metadata is stale.
  if (doubtful.length > 0) await cluster.refreshAfterNow();
  for (const offset of doubtful) {
    const tag = tagOf(offset.topic);
    if (tag === null || haveOneTopicId(offset.topicTag!, tag)) continue;
    if (areIncarnationsOfOneTopic(offset.topicTag!, tag)) {
      offsets.delete(nameOf(offset));
      cluster.noteRecreated(offset.topic);
    } else {
      // The commit was mirrored from another cluster or topic. A mirror translates the offset, but not the offsets inside the metadata.
      offsets.set(nameOf(offset), { ...offset, reading: null, metadata: withoutExtension(offset.metadata ?? null) });
    }
  }
}

export interface LogLookup {
  readonly transport: ProtocolTransport;
  readonly cluster: ClusterView;
  readonly isolation: 'read_committed' | 'read_uncommitted';
  /** Makes an offset lookup fail early if its response is lost or the partition's leader changes. Only callers that retry set it. */
  readonly watch?: { readonly requests: Requests; readonly runtime: Runtime };
}

export interface ListedPosition extends Position {
  /** The record's timestamp if it was looked up by time, and otherwise -1. */
  readonly timestamp: number;
}

export async function listOffsetsAt(
  { requests, isolation }: Pick<LogLookup, 'isolation'> & { readonly requests: Requests },
  brokerId: number,
  led: readonly TopicPartition[],
  position: StartPosition,
  options: WatchedOptions,
): Promise<(ListedPosition & { readonly name: string; readonly errorCode: number })[]> {
  const admin = new Admin((api, body) => requests.request(brokerId, api, body, options));
  const listed = await admin.listOffsets(led, timestampOf(position), isolation === 'read_committed', options.timeoutMs);
  return listed.map((each) => ({ ...each, offset: Number(each.offset), timestamp: Number(each.timestamp) }));
}

/** Looks up `position`, by partition name. Omits partitions with no leader or an error code. Rejects if a request fails or is denied. */
export async function positionsAt(
  lookup: LogLookup,
  partitions: readonly TopicPartition[],
  position: StartPosition,
): Promise<Map<string, ListedPosition>> {
  const { cluster, isolation, transport, watch } = lookup;
  const found = new Map<string, ListedPosition>();
  const request = async (brokerId: number, led: readonly TopicPartition[]): Promise<void> => {
    const requests = watch?.requests ?? transport;
    const listing = listOffsetsAt({ requests, isolation }, brokerId, led, position, requestOptions);
    const listed = await (watch
      ? unlessMoved(listing, () => findMove(cluster, brokerId, led), watch.runtime)
      : listing);
    for (const { name, errorCode, offset, leaderEpoch, timestamp } of listed) {
      if (errorCode === protocolErrorCodes.NONE) found.set(name, { offset, leaderEpoch, timestamp });
      if (errorCode !== protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED) continue;
      const what = `Cannot read ${name}: the broker returned ${protocolErrorName(errorCode)}.`;
      throw new SendonceError(what, { code: 'OFFSETS_UNKNOWN' });
    }
  };
  const byLeader = Map.groupBy(partitions, (partition) => cluster.leaderOf(partition));
  byLeader.delete(-1);
  await Promise.all([...byLeader].map(([brokerId, led]) => request(brokerId, led)));
  const isTime = position instanceof Date;
  const beyond = isTime ? partitions.filter((partition) => found.get(nameOf(partition))?.offset === -1) : [];
  if (beyond.length === 0) return found;
  // These partitions have no record at or after the requested time, so they start at the log end.
  const ends = await positionsAt(lookup, beyond, 'latest');
  for (const partition of beyond) found.delete(nameOf(partition));
  return new Map([...found, ...ends]);
}

async function findMove(cluster: ClusterView, from: number, led: readonly TopicPartition[]): Promise<Error | null> {
  await cluster.refresh();
  const moved = led.find((partition) => cluster.leaderOf(partition) !== from);
  if (moved === undefined) return null;
  const what = `Broker ${from} did not respond, and is no longer the leader of ${nameOf(moved)}.`;
  return new SendonceError(what, { code: 'OFFSETS_UNKNOWN', retriable: true });
}

/** Like {@link positionsAt}, but returns only the offsets, without their leader epochs. */
export async function offsetsAt(...request: Parameters<typeof positionsAt>): Promise<Map<string, number>> {
  return new Map(Array.from(await positionsAt(...request), ([name, { offset }]) => [name, offset]));
}
