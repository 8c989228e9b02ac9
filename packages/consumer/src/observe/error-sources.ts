import { nameOf, type TopicPartition } from '../model/topic-partition.ts';

/**
 * Errors of joins and heartbeats. All these names are public, as `place` in events, and must not
 * change.
 */
export const groupSource = 'the group';
/** A long wait for partitions. */
export const assignmentSource = 'the assignment';
/** Errors of metadata requests. */
export const clusterSource = 'the cluster';
/** Errors of start offset lookups. */
export const startSource = 'finding out where partitions begin';
/** Internal errors. */
export const consumerSource = 'the consumer';
/** A blocked event loop. */
export const eventLoopSource = 'the event loop';

/** Messages that fail, cannot be decoded or were deleted. */
export function sourceOf(partition: TopicPartition): string {
  return `partition ${nameOf(partition)}`;
}

/** Failed messages that hold only their keys. */
export function keysSourceOf(partition: TopicPartition): string {
  return `waiting keys of ${nameOf(partition)}`;
}

/** Errors of a partition's fetches. */
export function fetchSourceOf(partition: TopicPartition): string {
  return `fetching from ${nameOf(partition)}`;
}

export function topicSourceOf(topic: string): string {
  return `topic ${topic}`;
}

/** The topic and partition that a source's name was made from, for log fields. */
export function locationOf(source: string): Partial<TopicPartition> {
  const [, topic, partition] =
    /^(?:partition|fetching from|waiting keys of) (.+)-(\d+)$/.exec(source) ?? /^topic (.+)$/.exec(source) ?? [];
  if (topic === undefined) return {};
  return partition === undefined ? { topic } : { topic, partition: Number(partition) };
}
