import { hash } from 'node:crypto';

const scopeLength = 8;
const idLength = 12;

/** A tag in the source of a regular expression. */
export const topicTagPattern = `[0-9a-f]{${scopeLength + idLength}}`;

const digest = (text: string, length: number): string => hash('sha256', text, 'hex').slice(0, length);

/** Identifies a topic in commit metadata: a digest of its cluster and name, and one of its ID. */
export function topicTagOf(clusterId: string | undefined, topic: string, topicId: string): string {
  return digest(`${clusterId ?? ''} ${topic}`, scopeLength) + digest(topicId, idLength);
}

/**
 * Whether the tags are of two topics that had the same name in the same cluster. A commit with a tag from elsewhere was copied on purpose,
 * as by MirrorMaker, which translates the offset and keeps the metadata.
 */
export function areIncarnationsOfOneTopic(one: string, other: string): boolean {
  return one !== other && one.slice(0, scopeLength) === other.slice(0, scopeLength);
}

export function haveOneTopicId(one: string, other: string): boolean {
  return one.slice(scopeLength) === other.slice(scopeLength);
}
