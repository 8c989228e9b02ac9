import { nameOf, type TopicPartition } from '../model/topic-partition.ts';

/** Where a consumer joins, says that it lives, and learns what it has. */
export const groupPlace = 'the group';
/** Where it is asked who leads what. */
export const clusterPlace = 'the cluster';
/** Where all that this process does takes turns. */
export const eventLoopPlace = 'the event loop';

/** Where messages are in trouble: one fails, can't be read, or is gone. */
export function placeOf(partition: TopicPartition): string {
  return `partition ${nameOf(partition)}`;
}

/** Where no messages come from. */
export function fetchingPlaceOf(partition: TopicPartition): string {
  return `fetching from ${nameOf(partition)}`;
}

export function topicPlaceOf(topic: string): string {
  return `topic ${topic}`;
}
