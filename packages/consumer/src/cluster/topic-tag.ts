import { hash } from 'node:crypto';

const scopeLength = 8;
const idLength = 12;

/** The source of a regular expression that matches a topic tag (see {@link topicTagOf}). */
export const topicTagPattern = `[0-9a-f]{${scopeLength + idLength}}`;

const digest = (text: string, length: number): string => hash('sha256', text, 'hex').slice(0, length);

/** Returns the topic tag, which identifies a topic in commit metadata: a digest of its cluster and name, followed by a digest of its ID. */
export function topicTagOf(clusterId: string | undefined, topic: string, topicId: string): string {
  return digest(`${clusterId ?? ''} ${topic}`, scopeLength) + digest(topicId, idLength);
}

/**
 * Whether two tags belong to different topics that had the same name in the same cluster. A tag of another cluster or name does not
 * count, because its commit was copied on purpose, as by MirrorMaker, which translates the offset and keeps the metadata.
 */
export function areIncarnationsOfOneTopic(one: string, other: string): boolean {
  return one !== other && one.slice(0, scopeLength) === other.slice(0, scopeLength);
}

/** Whether a stored offset was written in another cluster than that of `tag`. Its `reader` begins with a tag, unless an early release wrote it. */
export function isOfOtherCluster(reader: string | null, tag: string | null): boolean {
  if (reader === null || tag === null || !new RegExp(`^${topicTagPattern}`).test(reader)) return false;
  return !reader.startsWith(tag.slice(0, scopeLength));
}

export function haveOneTopicId(one: string, other: string): boolean {
  return one.slice(scopeLength) === other.slice(scopeLength);
}
