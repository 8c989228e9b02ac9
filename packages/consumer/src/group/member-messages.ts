import { consumerAssignment, consumerSubscription } from '@sendonce/kafka-protocol';
import { groupByTopic, sanitizedPartitions, type TopicPartition } from '../model/topic-partition.ts';
import type { Subscriber } from './assignment.ts';

/** The first version with a generation. All current clients can read it. */
const subscriptionVersion = 2;
const assignmentVersion = 0;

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
}

export function encodeAssignment(partitions: readonly TopicPartition[], basis: AssignmentBasis | null): Buffer {
  const userData = basis && Buffer.from(JSON.stringify({ topics: basis.topics, counts: [...basis.partitionCounts] }));
  return consumerAssignment.encode(assignmentVersion, { assignedPartitions: toTopics(partitions), userData });
}

/** Empty bytes: nothing is assigned. */
export function decodeAssignment(bytes: Uint8Array): Assignment {
  if (bytes.length === 0) return { partitions: [], basis: null };
  const { assignedPartitions, userData } = consumerAssignment.decode(bytes);
  return { partitions: sanitizedPartitions(assignedPartitions), basis: userData && decodeBasis(userData) };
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
