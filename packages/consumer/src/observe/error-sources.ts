import { nameOf, type TopicPartition } from '../model/topic-partition.ts';

/**
 * Errors of joins and heartbeats. All these names are public, as `place` in events, and must not
 * change.
 */
export const groupPlace = 'the group';
/** Errors of metadata requests. */
export const clusterPlace = 'the cluster';
/** A blocked event loop. */
export const eventLoopPlace = 'the event loop';

/** Messages that fail, cannot be decoded or were deleted. */
export function placeOf(partition: TopicPartition): string {
  return `partition ${nameOf(partition)}`;
}

/** Errors of a partition's fetches. */
export function fetchingPlaceOf(partition: TopicPartition): string {
  return `fetching from ${nameOf(partition)}`;
}

export function topicPlaceOf(topic: string): string {
  return `topic ${topic}`;
}
