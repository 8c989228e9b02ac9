import { consumerAssignment, consumerSubscription } from '@sendonce/kafka-protocol';
import { groupByTopic, sanitizedPartitions, type TopicPartition } from '../model/topic-partition.ts';
import type { Subscriber } from './assignment.ts';

/** The first version of the subscription format that includes the generation. All current clients can read it. */
const subscriptionVersion = 2;
/**
 * The assignment version that sendonce normally writes as group leader. Cooperative Java clients write a later version, so a member can
 * tell from the version that such a client leads the group.
 */
const assignmentVersion = 0;
/** The assignment version that tells a member that the group is mixed (see {@link Assignment.isMixed}). The format is the same. */
const mixedAssignmentVersion = 1;

const generationBytes = 4;

function toTopics(partitions: readonly TopicPartition[]) {
  return groupByTopic(partitions).map(({ topic, partitions: members }) => ({
    topic,
    partitions: members.map(({ partition }) => partition),
  }));
}

/** Encodes this member's subscription for JoinGroup, from where the coordinator passes it to the group leader. */
export function encodeSubscription({ topics, owned, generation }: Omit<Subscriber, 'memberId'>): Buffer {
  // Java clients before 3.5 read the generation from the user data.
  const userData = Buffer.alloc(generationBytes);
  userData.writeInt32BE(generation);
  return consumerSubscription.encode(subscriptionVersion, {
    topics,
    userData,
    ownedPartitions: toTopics(owned),
    generationId: generation,
  });
}

/** @throws {MalformedMessageError} if the bytes are not a consumer subscription. */
export function decodeSubscription(memberId: string, bytes: Uint8Array): Subscriber {
  const { topics, ownedPartitions, generationId } = consumerSubscription.decode(bytes);
  return { memberId, topics, owned: sanitizedPartitions(ownedPartitions), generation: generationId };
}

/**
 * Whether a subscription comes from a client other than sendonce that may prefer an eager rebalance protocol. Only cooperative clients list
 * owned partitions in their subscription, so a subscription that lists any is not eager.
 */
export function mayBeEager(subscription: Uint8Array): boolean {
  const { userData, ownedPartitions } = consumerSubscription.decode(subscription);
  // Every release of `encodeSubscription` writes this version and this length of user data, which identifies our own members.
  const isOwn = versionOf(subscription) === subscriptionVersion && userData?.length === generationBytes;
  return !isOwn && ownedPartitions.every(({ partitions }) => partitions.length === 0);
}

function versionOf(bytes: Uint8Array): number {
  return (bytes[0]! << 8) | bytes[1]!;
}

/**
 * The inputs from which an assignment was computed, which the leader stores in the assignment's user data. The coordinator gives a
 * restarted static member its previous assignment without a rebalance, whatever has changed. The member compares these inputs with the
 * current ones to find out whether that assignment is outdated.
 */
export interface AssignmentBasis {
  /** The topics that the member subscribed to. */
  readonly topics: readonly string[];
  /** The partition counts of all the group's topics. The map is empty except in the leader's own assignment. */
  readonly partitionCounts: ReadonlyMap<string, number>;
}

export interface Assignment {
  readonly partitions: readonly TopicPartition[];
  /**
   * The inputs of the assignment. They are `null` for a dynamic member, for a member that has partitions to revoke, and if the leader is
   * another client.
   */
  readonly basis: AssignmentBasis | null;
  /** Whether another kind of client leads the group, or the leader has seen a member that may prefer an eager protocol. */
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

/** Decodes the assignment in a SyncGroup response. Empty bytes mean that no partition is assigned. */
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
    // The user data is in another client's format.
    return null;
  }
}
