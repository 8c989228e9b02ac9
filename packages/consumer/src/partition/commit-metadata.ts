import { areIncarnationsOfOneTopic, topicTagOf, topicTagPattern } from '../cluster/topic-tag.ts';
import { withoutBlockage } from './blockage.ts';
import { withoutExtension } from './metadata-extension.ts';
import { type CommittedReading, metadataOf, readingIn } from './reading.ts';

/**
 * What the consumer keeps with a committed offset. Format 1 has the reading alone; format 2 may append `sendonce partitions N`, after `; `
 * where there is a reading. Format 3 adds the topic's tag where earlier releases still read the rest: at the start of the reading's id, or
 * as `sendonce topic TAG` in place of a reading. Format 4 appends a blockage while there is one, and `metadata-extension.ts` describes format 5.
 */
export interface CommitMetadata {
  readonly reading: CommittedReading | null;
  /** How many partitions the topic had when the group started on it. `null` unless that mattered, as with `from: 'latest'`. */
  readonly initialCount: number | null;
  /** The topic that the offset belongs to. A commit names its topic, so the broker accepts it for a recreated one too. */
  readonly topicTag: string | null;
}

const tagPattern = new RegExp(`^sendonce (?:topic|reading) (${topicTagPattern})`);

export function encodeMetadata({ reading, initialCount, topicTag }: CommitMetadata): string {
  const first = reading === null && topicTag !== null ? `sendonce topic ${topicTag}` : metadataOf(reading);
  const parts = [first, initialCount === null ? '' : `sendonce partitions ${initialCount}`];
  return parts.filter((part) => part !== '').join('; ');
}

/** Ignores the metadata of other clients and tools. */
export function decodeMetadata(given: string | null): CommitMetadata {
  const metadata = withoutExtension(withoutBlockage(given));
  const found = /(?:^|; )sendonce partitions (\d{1,9})$/.exec(metadata ?? '');
  return {
    reading: readingIn(found === null ? metadata : found.input.slice(0, found.index)),
    initialCount: found === null ? null : Number(found[1]),
    topicTag: tagPattern.exec(metadata ?? '')?.[1] ?? null,
  };
}

/** Whether a commit with this metadata was made for a deleted topic of the same name. */
export function isOfEarlierTopic(
  metadata: string,
  clusterId: string | undefined,
  topic: string,
  topicId: string,
): boolean {
  const { topicTag } = decodeMetadata(metadata);
  return topicTag !== null && areIncarnationsOfOneTopic(topicTag, topicTagOf(clusterId, topic, topicId));
}
