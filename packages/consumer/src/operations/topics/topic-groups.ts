import { SendonceError } from '@sendonce/foundation';
import { consumerSubscription, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { Admin } from '../../cluster/admin.ts';
import { Coordinator } from '../../group/coordinator.ts';
import { GroupError } from '../../group/group-errors.ts';
import { skipGroupOf } from '../../partition/skips.ts';
import { committedOffsets, type GroupOffset } from '../../partition/start-offsets.ts';
import type { KafkaAccess } from './topic-reader.ts';

const concurrentRequests = 16;
const absentCodes: readonly number[] = [protocolErrorCodes.GROUP_ID_NOT_FOUND, protocolErrorCodes.UNSUPPORTED_VERSION];

/** All committed offsets of a group, by partition name. */
export function offsetsOfGroup(
  { transport, runtime }: KafkaAccess,
  groupId: string,
): Promise<Map<string, GroupOffset>> {
  return committedOffsets({ coordinator: new Coordinator(transport, groupId, runtime), groupId }, 'all');
}

/** The topics in which there is one of these offsets. */
export function topicsOf(offsets: ReadonlyMap<string, GroupOffset>): Set<string> {
  return new Set(Array.from(offsets.values(), ({ topic }) => topic));
}

/** A group's running members. */
export interface Members {
  readonly count: number;
  /** The topics that the members subscribe to, or `null` if a rebalance hides them. */
  readonly topics: ReadonlySet<string> | null;
}

/** Describes a group's members, under either group protocol. A group that does not exist has no members. */
export async function membersOf({ transport, runtime }: KafkaAccess, groupId: string): Promise<Members> {
  const { admin } = new Coordinator(transport, groupId, runtime);
  const exists = (errorCode: number): boolean => {
    if (errorCode === protocolErrorCodes.NONE || absentCodes.includes(errorCode))
      return errorCode === protocolErrorCodes.NONE;
    throw new GroupError(errorCode, `Describing group "${groupId}"`);
  };
  const ofClassic = async (): Promise<(readonly string[])[] | null> => {
    const { errorCode, groupState, members } = (await admin.describeClassicGroup(groupId))!;
    // DescribeGroups reports a KIP-848 group as dead. During a rebalance it returns no member metadata, so the topics are then unknown.
    if (!exists(errorCode) || groupState === 'Dead') return null;
    return members.map(({ memberMetadata }) =>
      groupState === 'Stable' ? consumerSubscription.decode(memberMetadata).topics : [],
    );
  };
  const ofConsumerProtocol = async (): Promise<(readonly string[])[]> => {
    const group = await admin.describeConsumerGroup(groupId).catch((error) => {
      if (error instanceof SendonceError && error.retriable) throw error;
      // A broker before Kafka 4.0 has neither ConsumerGroupDescribe nor KIP-848 groups.
      return null;
    });
    if (!group || !exists(group.errorCode)) return [];
    return group.members.map(({ subscribedTopicNames, assignment }) => [
      ...subscribedTopicNames,
      ...assignment.topicPartitions.map(({ topicName }) => topicName),
    ]);
  };
  const members = (await ofClassic()) ?? (await ofConsumerProtocol());
  return { count: members.length, topics: members.every(({ length }) => length > 0) ? new Set(members.flat()) : null };
}

/** Kafka's default `offsets.retention.minutes`. */
export const offsetRetentionMs: number = 7 * 24 * 3_600_000;

/** A group that has committed offsets in a topic. */
export interface Reader {
  readonly groupId: string;
  /** Whether all those commits have sendonce's metadata. The KafkaJS alias writes none, like any other library. */
  readonly isSendonce: boolean;
}

export const isOwnCommit = (metadata: string | null | undefined): boolean => metadata?.startsWith('sendonce ') === true;

/** Returns the readers of each topic, sorted by ID, among the groups that this user may list. */
export async function readersByTopic(access: KafkaAccess, anyTopic: string): Promise<Map<string, Reader[]>> {
  const { transport } = access;
  const { brokers } = await transport.metadata([anyTopic], { allowAutoTopicCreation: false });
  const listing = brokers.map(async ({ brokerId: id }) => {
    const body = await Admin.at(transport, id).listGroups();
    if (body.errorCode === protocolErrorCodes.NONE) return body.groups.map(({ groupId }) => groupId);
    throw new GroupError(body.errorCode, `Listing the groups of broker ${id}`);
  });
  const ids = (await Promise.all(listing)).flat();
  // A group named `GROUP.sendonce-skips` reads no topic, and is left out. Its commits only store which messages an operator has told GROUP
  // to skip.
  const queue = ids.filter((id) => !id.endsWith(skipGroupOf(''))).values();
  const readers: (Reader & { readonly topic: string })[] = [];
  const work = async (): Promise<void> => {
    for (const groupId of queue)
      for (const [topic, commits] of Map.groupBy(
        (await offsetsOfGroup(access, groupId)).values(),
        (each) => each.topic,
      ))
        readers.push({
          topic,
          groupId,
          isSendonce: commits.every(({ metadata }) => isOwnCommit(metadata)),
        });
  };
  await Promise.all(Array.from({ length: concurrentRequests }, work));
  return Map.groupBy(
    readers.sort((a, b) => a.groupId.localeCompare(b.groupId)),
    ({ topic }) => topic,
  );
}
