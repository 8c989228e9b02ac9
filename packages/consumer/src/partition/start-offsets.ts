import { listOffsets, offsetFetch, protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
import { SendonceError } from '@sendonce/kafka-protocol/common';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import type { ClusterView } from '../cluster/cluster-view.ts';
import { areNamesakes } from '../cluster/topic-tag.ts';
import type { Coordinator } from '../group/coordinator.ts';
import { groupActionFor, groupErrorText } from '../group/group-errors.ts';
import { groupByTopic, nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { type CommitMetadata, decodeMetadata } from './commit-metadata.ts';
import type { Position } from './leader-epochs.ts';

/** The oldest message, the next message to be produced, or the first message at or after a time. */
export type StartPosition = 'earliest' | 'latest' | Date;

/** A group's committed offset for a partition. */
export interface GroupOffset extends TopicPartition, Position, CommitMetadata {}

const requestTimeoutMs = 30_000;

/** ListOffsets uses -1 for the log end and -2 for its start. */
function timestampOf(position: StartPosition): bigint {
  if (position === 'latest') return -1n;
  return position === 'earliest' ? -2n : BigInt(Math.max(0, position.getTime()));
}

/**
 * Fetches the group's committed offsets by partition name, omitting partitions without one. Unless
 * `isStable`, it does not wait for open transactions, which other members may have at any time.
 * With `cluster`, it also omits offsets that were committed for a deleted topic of the same name.
 */
export async function committedOffsets(
  coordinator: Coordinator,
  groupId: string,
  partitions: readonly TopicPartition[] | 'all',
  { isStable = partitions !== 'all', cluster }: { readonly isStable?: boolean; readonly cluster?: ClusterView } = {},
): Promise<Map<string, GroupOffset>> {
  const topics =
    partitions === 'all'
      ? null
      : groupByTopic(partitions).map(({ topic, partitions: members }) => ({
          name: topic,
          partitionIndexes: members.map(({ partition }) => partition),
        }));
  const { version, body } = await coordinator.request(
    offsetFetch,
    // Waits for pending transactional commits, whose messages would otherwise be redelivered.
    { groupId, topics, groups: [{ groupId, topics }], requireStable: isStable },
    { versions: { min: 2, max: 9 } },
  );
  const response = version >= 8 ? body.groups[0]! : body;
  const found = new Map<string, GroupOffset>();
  const check = (errorCode: number): void => {
    const action = groupActionFor(errorCode);
    if (action === 'fine') return;
    if (action === 'move') coordinator.forget();
    throw new SendonceError(`Cannot fetch the group's committed offsets: ${groupErrorText(errorCode)}`, {
      code: 'OFFSETS_UNKNOWN',
      retriable: true,
    });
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
        ...decodeMetadata(metadata),
      });
    }
  }
  if (cluster !== undefined) await dropOfDeletedTopics(found, cluster);
  return found;
}

async function dropOfDeletedTopics(offsets: Map<string, GroupOffset>, cluster: ClusterView): Promise<void> {
  const tagOf = (topic: string) => cluster.incarnationOf(topic)?.tag ?? null;
  const doubtful = [...offsets.values()].filter(
    ({ topic, topicTag }) => topicTag !== null && topicTag !== tagOf(topic) && cluster.isSubscribed(topic),
  );
  // Only metadata that is newer than the commit shows which of the two is outdated.
  if (doubtful.length > 0) await cluster.refreshAnew();
  for (const offset of doubtful) {
    const tag = tagOf(offset.topic);
    if (tag === null || !areNamesakes(offset.topicTag!, tag)) continue;
    offsets.delete(nameOf(offset));
    cluster.noteRecreated(offset.topic);
  }
}

/**
 * Resolves a position in each partition with ListOffsets. Omits partitions that returned none, as
 * after a leader change.
 */
export async function positionsAt(
  transport: ProtocolTransport,
  cluster: ClusterView,
  partitions: readonly TopicPartition[],
  position: StartPosition,
  isolation: 'read_committed' | 'read_uncommitted',
  timeoutMs = requestTimeoutMs,
): Promise<Map<string, Position>> {
  const timestamp = timestampOf(position);
  const found = new Map<string, Position>();
  const request = async (brokerId: number, led: readonly TopicPartition[]): Promise<void> => {
    const { body } = await transport.request(
      brokerId,
      listOffsets,
      {
        replicaId: -1,
        isolationLevel: isolation === 'read_committed' ? 1 : 0,
        timeoutMs,
        topics: groupByTopic(led).map(({ topic, partitions: members }) => ({
          name: topic,
          partitions: members.map(({ partition }) => ({ partitionIndex: partition, timestamp })),
        })),
      },
      { timeoutMs, connection: 'offsets' },
    );
    for (const { name, partitions: members } of body.topics) {
      for (const { partitionIndex, errorCode, offset, leaderEpoch } of members) {
        const partition = { topic: name, partition: partitionIndex };
        if (errorCode === protocolErrorCodes.NONE)
          found.set(nameOf(partition), { offset: Number(offset), leaderEpoch });
        else if (errorCode === protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED)
          throw new SendonceError(
            `Cannot read ${nameOf(partition)}: the broker returned ${protocolErrorName(errorCode)}.`,
            { code: 'OFFSETS_UNKNOWN' },
          );
      }
    }
  };
  const byLeader = Map.groupBy(partitions, (partition) => cluster.leaderOf(partition));
  byLeader.delete(-1);
  await Promise.all([...byLeader].map(([brokerId, led]) => request(brokerId, led)));
  const isTime = position instanceof Date;
  const beyond = isTime ? partitions.filter((partition) => found.get(nameOf(partition))?.offset === -1) : [];
  if (beyond.length === 0) return found;
  // No record is that recent yet, so these start at the log end.
  const ends = await positionsAt(transport, cluster, beyond, 'latest', isolation, timeoutMs);
  for (const partition of beyond) found.delete(nameOf(partition));
  return new Map([...found, ...ends]);
}

/** As {@link positionsAt}, without the leader epochs. */
export async function offsetsAt(...request: Parameters<typeof positionsAt>): Promise<Map<string, number>> {
  return new Map(Array.from(await positionsAt(...request), ([name, { offset }]) => [name, offset]));
}
