import { consumerAssignment, consumerSubscription } from '@sendonce/kafka-protocol';
import { groupByTopic, type TopicPartition, toldPartitions } from '../model/topic-partition.ts';
import type { Subscriber } from './assignment.ts';

/** The first version that carries a generation, which every client of today reads. */
const subscriptionVersion = 2;
const assignmentVersion = 0;

const generationBytes = 4;

function toTopics(partitions: readonly TopicPartition[]) {
  return groupByTopic(partitions).map(({ topic, partitions: members }) => ({
    topic,
    partitions: members.map(({ partition }) => partition),
  }));
}

/** What this member tells the one that deals. */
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

/** @throws {MalformedMessageError} for the words of another kind of client. */
export function decodeSubscription(memberId: string, bytes: Uint8Array): Subscriber {
  const { topics, ownedPartitions, generationId } = consumerSubscription.decode(bytes);
  return { memberId, topics, owned: toldPartitions(ownedPartitions), generation: generationId };
}

export function encodeAssignment(partitions: readonly TopicPartition[]): Buffer {
  return consumerAssignment.encode(assignmentVersion, { assignedPartitions: toTopics(partitions) });
}

/** What was dealt to a member that reads `topics`. Empty bytes: nothing. */
export function decodeAssignment(bytes: Uint8Array, topics: readonly string[]): TopicPartition[] {
  if (bytes.length === 0) return [];
  const { assignedPartitions } = consumerAssignment.decode(bytes);
  return toldPartitions(assignedPartitions.filter(({ topic }) => topics.includes(topic)));
}
