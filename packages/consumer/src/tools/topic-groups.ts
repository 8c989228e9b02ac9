import {
  consumerGroupDescribe,
  consumerSubscription,
  describeGroups,
  listGroups,
  protocolErrorCodes,
  protocolErrorName,
} from '@sendonce/kafka-protocol';
import { SendonceError } from '@sendonce/kafka-protocol/common';
import { Coordinator } from '../group/coordinator.ts';
import { committedOffsets } from '../partition/start-offsets.ts';
import type { KafkaAccess } from './topic-reader.ts';

const concurrentRequests = 16;

/** The topics in which a group has committed offsets. */
export async function topicsOfGroup({ transport, runtime }: KafkaAccess, groupId: string): Promise<Set<string>> {
  const offsets = await committedOffsets({ coordinator: new Coordinator(transport, groupId, runtime), groupId }, 'all');
  return new Set(Array.from(offsets.values(), ({ topic }) => topic));
}

/** The topics that a group's members read: empty if it has no member, and `null` if that is unknown. */
export async function subscriptionOf(
  { transport, runtime }: KafkaAccess,
  groupId: string,
): Promise<Set<string> | null> {
  const coordinator = new Coordinator(transport, groupId, runtime);
  const ofConsumerProtocol = async (): Promise<(readonly string[])[] | null> => {
    const { errorCode, members } = (await coordinator.request(consumerGroupDescribe, { groupIds: [groupId] })).body
      .groups[0]!;
    if (errorCode !== protocolErrorCodes.NONE) return null;
    return members.map(({ subscribedTopicNames, assignment }) => [
      ...subscribedTopicNames,
      ...assignment.topicPartitions.map(({ topicName }) => topicName),
    ]);
  };
  const ofClassic = async (): Promise<(readonly string[])[] | null> => {
    const { errorCode, groupState, members } = (await coordinator.request(describeGroups, { groups: [groupId] })).body
      .groups[0]!;
    // A group of the other protocol is described as dead, and during a rebalance a member has no metadata.
    if (errorCode !== protocolErrorCodes.NONE || !['Stable', 'Empty'].includes(groupState)) return null;
    return members.map(({ memberMetadata }) => consumerSubscription.decode(memberMetadata).topics);
  };
  const members = (await ofClassic().catch(() => null)) ?? (await ofConsumerProtocol().catch(() => null));
  return members?.every((topics) => topics.length > 0) ? new Set(members.flat()) : null;
}

/** As {@link topicsOfGroup}, for each group that this user may list. */
export async function topicsByGroup(access: KafkaAccess, anyTopic: string): Promise<Map<string, Set<string>>> {
  const { transport } = access;
  const { brokers } = await transport.metadata([anyTopic], { allowAutoTopicCreation: false });
  const listing = brokers.map(async ({ brokerId: id }) => {
    const { body } = await transport.request(id, listGroups, {}, { timeoutMs: 5_000, connection: 'admin' });
    if (body.errorCode === protocolErrorCodes.NONE) return body.groups.map(({ groupId }) => groupId);
    throw new SendonceError(`Broker ${id} returned ${protocolErrorName(body.errorCode)}.`, { code: 'OFFSETS_UNKNOWN' });
  });
  const queue = (await Promise.all(listing)).flat().values();
  const topics = new Map<string, Set<string>>();
  const work = async (): Promise<void> => {
    for (const groupId of queue) topics.set(groupId, await topicsOfGroup(access, groupId));
  };
  await Promise.all(Array.from({ length: concurrentRequests }, work));
  return topics;
}
