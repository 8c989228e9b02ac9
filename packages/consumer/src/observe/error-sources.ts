/**
 * An error's *source* names the part of the consumer that is failing. Ongoing errors are tracked per source. All these names are public, as
 * `source` in events, and must not change.
 */

import { nameOf, type TopicPartition } from '../model/topic-partition.ts';

/** The source of errors in joins and heartbeats. */
export const groupSource = 'the group';
/** The source under which a long wait for partitions is reported. */
export const assignmentSource = 'the assignment';
/** The source of errors in metadata requests. */
export const clusterSource = 'the cluster';
/** The source of errors in start offset lookups. */
export const startSource = 'finding out where partitions begin';
/** The source of errors in the lookup of the log ends that `ready` waits for. */
export const endsSource = 'finding out where partitions end';
/** The source of internal errors. */
export const consumerSource = 'the consumer';
/** The source under which a blocked event loop is reported. */
export const eventLoopSource = 'the event loop';

/** Returns the source for a partition's messages that fail, cannot be decoded or were deleted. */
export function sourceOf(partition: TopicPartition): string {
  return `partition ${nameOf(partition)}`;
}

/** Returns the source for a partition's failed messages that block only their keys, with `holdKeys`. */
export function keysSourceOf(partition: TopicPartition): string {
  return `waiting keys of ${nameOf(partition)}`;
}

/** Returns the source of errors in a partition's fetches. */
export function fetchSourceOf(partition: TopicPartition): string {
  return `fetching from ${nameOf(partition)}`;
}

export function topicSourceOf(topic: string): string {
  return `topic ${topic}`;
}

/** Returns whether a source's name only says "the consumer" in other words, and so adds nothing to its error. */
export function isGeneral(source: string): boolean {
  return source.startsWith('the ');
}

const places: Readonly<Record<string, string>> = {
  [assignmentSource]: 'while waiting for partitions',
  [clusterSource]: 'while requesting metadata',
  'the handler limit': 'while waiting for a slot of maxConcurrentHandlers',
  'the memory budget': 'while waiting for memory',
};

/** Words a source for a log line, to follow "an error": `while committing`, or `in partition orders-0`. */
export function placeOf(source: string): string {
  return places[source] ?? `${/^(committing|fetching|finding)\b/.test(source) ? 'while' : 'in'} ${source}`;
}

/** Returns the topic and partition that a source's name was made from. */
export function locationOf(source: string): Partial<TopicPartition> {
  const [, topic, partition] =
    /^(?:partition|fetching from|waiting keys of) (.+)-(\d+)$/.exec(source) ?? /^topic (.+)$/.exec(source) ?? [];
  if (topic === undefined) return {};
  return partition === undefined ? { topic } : { topic, partition: Number(partition) };
}
