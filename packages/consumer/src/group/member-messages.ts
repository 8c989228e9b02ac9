import { consumerAssignment, consumerSubscription } from '@sendonce/kafka-protocol';
import { groupByTopic, sanitizedPartitions, type TopicPartition } from '../model/topic-partition.ts';
import type { Subscriber } from './assignment.ts';

/** The first version with a generation. All current clients can read it. */
const subscriptionVersion = 2;
/** Cooperative Java clients write a later one. */
const assignmentVersion = 0;
/** The same format, under the version that Java writes. */
const mixedAssignmentVersion = 1;

const generationBytes = 4;

function toTopics(partitions: readonly TopicPartition[]) {
  return groupByTopic(partitions).map(({ topic, partitions: members }) => ({
    topic,
    partitions: members.map(({ partition }) => partition),
  }));
}

/** This member's subscription, for the group leader. */
export function encodeSubscription({ topics, owned, generation }: Omit<Subscriber, 'memberId'>): Buffer {
  // Java's clients before 3.5 look for the generation here.
  const userData = Buffer.alloc(generationBytes);
  userData.writeInt32BE(generation);
  return consumerSubscription.encode(subscriptionVersion, {
    topics,
    userData,
    ownedPartitions: toTopics(owned),
    generationId: generation,
  });
}

/** @throws {MalformedMessageError} if it is not a consumer subscription. */
export function decodeSubscription(memberId: string, bytes: Uint8Array): Subscriber {
  const { topics, ownedPartitions, generationId } = consumerSubscription.decode(bytes);
  return { memberId, topics, owned: sanitizedPartitions(ownedPartitions), generation: generationId };
}

/** Whether it is from another client that may prefer an eager protocol. One that reports owned partitions is cooperative. */
export function mayBeEager(subscription: Uint8Array): boolean {
  const { userData, ownedPartitions } = consumerSubscription.decode(subscription);
  // The form that `encodeSubscription` gives it in every release.
  const isOwn = versionOf(subscription) === subscriptionVersion && userData?.length === generationBytes;
  return !isOwn && ownedPartitions.every(({ partitions }) => partitions.length === 0);
}

function versionOf(bytes: Uint8Array): number {
  return (bytes[0]! << 8) | bytes[1]!;
}

/**
 * What an assignment was computed from. The coordinator gives a restarted static member its predecessor's assignment without a rebalance,
 * whatever has changed since, so the leader stores this in the assignment's user data.
 */
export interface AssignmentBasis {
  /** The member's subscription. */
  readonly topics: readonly string[];
  /** Of all the group's topics. Only the leader's own assignment has them. */
  readonly partitionCounts: ReadonlyMap<string, number>;
}

export interface Assignment {
  readonly partitions: readonly TopicPartition[];
  /** `null` for a dynamic member, for one that has partitions to revoke, and where the leader is another client or an earlier release. */
  readonly basis: AssignmentBasis | null;
  /** Another client leads the group, or the leader has seen one that may prefer an eager protocol. */
  readonly isMixed: boolean;
}

export function encodeAssignment(
  partitions: readonly TopicPartition[],
  basis: AssignmentBasis | null,
  isMixed = false,
): Buffer {
  const userData = basis && Buffer.from(JSON.stringify({ topics: basis.topics, counts: [...basis.partitionCounts] }));
  return consumerAssignment.encode(isMixed ? mixedAssignmentVersion : assignmentVersion, {
    assignedPartitions: toTopics(partitions),
    userData,
  });
}

/** Empty bytes: nothing is assigned. */
export function decodeAssignment(bytes: Uint8Array): Assignment {
  if (bytes.length === 0) return { partitions: [], basis: null, isMixed: false };
  const { assignedPartitions, userData } = consumerAssignment.decode(bytes);
  const basis = userData && decodeBasis(userData);
  const isMixed = versionOf(bytes) !== assignmentVersion || (userData !== null && basis === null);
  return { partitions: sanitizedPartitions(assignedPartitions), basis, isMixed };
}

function decodeBasis(userData: Uint8Array): AssignmentBasis | null {
  const isName = (value: unknown): boolean => typeof value === 'string';
  const isCount = ([topic, count]: readonly unknown[]): boolean => isName(topic) && Number.isInteger(count);
  try {
    const { topics, counts } = JSON.parse(Buffer.from(userData).toString());
    return topics.every(isName) && counts.every(isCount) ? { topics, partitionCounts: new Map(counts) } : null;
  } catch {
    // Another client's user data.
    return null;
  }
}
