import { consumerAssignment, consumerSubscription, MalformedMessageError } from '@sendonce/kafka-protocol';
import { type Assignment, byTopic, noPartitions, toAssignment } from './assignment.ts';
import type { ClassicMember, StoredClassicGroup } from './classic-members.ts';
import { electProtocol, type GroupProtocol } from './classic-messages.ts';
import { type ConsumerGroup, type ConsumerMember, newConsumerGroup, newMember } from './consumer-group.ts';
import { hashOfTopics, type TopicDirectory } from './target-assignment.ts';

export const consumerProtocolType = 'consumer';

/** A classic member's subscription. */
export interface Subscription {
  readonly topics: readonly string[];
  readonly owned: Assignment;
  readonly rackId: string | null;
}

/** Null if the metadata is not in the consumer protocol's format. */
export function readSubscription(protocol: GroupProtocol, topics: TopicDirectory): Subscription | null {
  try {
    return decodeSubscription(protocol, topics);
  } catch (error) {
    if (error instanceof MalformedMessageError) return null;
    throw error;
  }
}

/** @throws {MalformedMessageError} if the metadata is not in the consumer protocol's format. */
function decodeSubscription({ metadata }: GroupProtocol, topics: TopicDirectory): Subscription {
  const { topics: names, ownedPartitions, rackId } = consumerSubscription.decode(metadata);
  return { topics: [...new Set(names)].sort(), owned: toIds(ownedPartitions, topics), rackId: rackId || null };
}

/**
 * Whether a classic member may subscribe to a topic. Unreadable metadata counts as yes, so that its offsets are kept.
 */
export function maySubscribe(member: ClassicMember, topic: string, topics: TopicDirectory): boolean {
  return readSubscription(member.protocols[0]!, topics)?.topics.includes(topic) ?? true;
}

function toIds(
  partitions: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
  topics: TopicDirectory,
): Assignment {
  const known = partitions.flatMap(({ topic, partitions: numbers }) => {
    const topicId = topics.idOf(topic);
    return topicId === undefined ? [] : [{ topicId, partitions: numbers }];
  });
  return toAssignment(known);
}

const versionOf = ({ metadata }: GroupProtocol): number => Buffer.from(metadata).readInt16BE(0);

/** Encodes an assignment for a classic member. */
export function encodeAssignment(assignment: Assignment, protocol: GroupProtocol, topics: TopicDirectory): Buffer {
  const { min, max } = consumerAssignment.versions;
  return consumerAssignment.encode(Math.max(min, Math.min(max, versionOf(protocol))), {
    assignedPartitions: byTopic(assignment).flatMap(({ topicId, partitions }) => {
      const topic = topics.nameOf(topicId);
      return topic === undefined ? [] : [{ topic, partitions }];
    }),
  });
}

/**
 * Upgrades a classic group when its first KIP-848 member joins. Null if the group does not use the consumer protocol.
 */
export function toConsumerGroup(
  groupId: string,
  classic: StoredClassicGroup,
  topics: TopicDirectory,
): ConsumerGroup | null {
  if (classic.protocolType !== consumerProtocolType) return null;
  try {
    const members = classic.members.map((member) => toConsumerMember(member, classic, topics));
    const group: ConsumerGroup = {
      ...newConsumerGroup(groupId),
      epoch: classic.generation,
      assignmentEpoch: classic.generation,
      members: new Map(members.map((member) => [member.memberId, member])),
      targets: new Map(members.map(({ memberId, assigned }) => [memberId, assigned])),
    };
    return { ...group, metadataHash: hashOfTopics(group, topics) };
  } catch (error) {
    if (error instanceof MalformedMessageError) return null;
    throw error;
  }
}

function toConsumerMember(
  member: ClassicMember,
  { protocol, generation }: StoredClassicGroup,
  topics: TopicDirectory,
): ConsumerMember {
  const { memberId, instanceId, clientId, sessionTimeoutMs, rebalanceTimeoutMs, protocols, assignment } = member;
  const chosen = protocols.find(({ name }) => name === protocol) ?? protocols[0]!;
  const { topics: names, rackId } = decodeSubscription(chosen, topics);
  const assigned =
    assignment.length === 0
      ? noPartitions
      : toIds(consumerAssignment.decode(Buffer.from(assignment)).assignedPartitions, topics);
  return {
    ...newMember(memberId),
    instanceId,
    clientId,
    rackId,
    topics: names,
    rebalanceTimeoutMs,
    classic: { sessionTimeoutMs, protocols },
    epoch: generation,
    previousEpoch: generation,
    assigned,
  };
}

/** Downgrades a group to the classic protocol when its last KIP-848 member leaves. */
export function toClassicGroup(group: ConsumerGroup, topics: TopicDirectory, nowMs: number): StoredClassicGroup {
  const members = [...group.members.values()];
  const protocol = electProtocol(members.map(({ classic }) => classic!.protocols.map(({ name }) => name)));
  return {
    kind: 'classic',
    protocolType: consumerProtocolType,
    protocol,
    generation: group.epoch,
    leader: members[0]!.memberId,
    sinceMs: nowMs,
    members: members.map(({ memberId, instanceId, clientId, rebalanceTimeoutMs, classic }) => ({
      memberId,
      instanceId,
      clientId,
      rebalanceTimeoutMs,
      sessionTimeoutMs: classic!.sessionTimeoutMs,
      protocols: classic!.protocols,
      assignment: encodeAssignment(group.targets.get(memberId) ?? noPartitions, classic!.protocols[0]!, topics),
    })),
  };
}
