import { hash } from 'node:crypto';
import { isEarlierPosition, parsePositions, positionsHeader } from '@sendonce/kafka-protocol/common';
import type { LogPosition } from '../model/deduplicator.ts';
import type { ConsumerMessage } from '../model/message.ts';

// A move appends the position that was really read, so a forged entry never stands for the topic it came from. The digest keeps another
// message that copies the headers from being taken for this one.

const maxEntries = 8;

type Headers = (readonly [name: string, value: string])[];

/** The header for a message that leaves the position at which it was read. */
export function positionsAfter(message: ConsumerMessage, topicId: string | undefined): Headers {
  return headerOf(withOwnPosition(message, topicId), '');
}

/** The header for a message that leaves a retry topic, which adds no entry. */
export function positionsKept(message: ConsumerMessage): Headers {
  return headerOf(read(message).entries, '');
}

/** The header for a message that is written to the end of its own partition. */
export function positionsAgain(message: ConsumerMessage, topicId: string | undefined): Headers {
  return headerOf(withOwnPosition(message, topicId), `;${digestOf(message)}`);
}

/**
 * The header for a message that is replayed to `topic`. `deadLetteredFrom` is for one that was
 * dead-lettered without this header.
 */
export function positionsBack(message: ConsumerMessage, topic: string, deadLetteredFrom: LogPosition | null): Headers {
  const { entries } = read(message);
  const kept = entries.slice(0, entries.findLastIndex((entry) => entry.topic === topic) + 1);
  return headerOf(kept.length > 0 || deadLetteredFrom === null ? kept : [deadLetteredFrom], `;${digestOf(message)}`);
}

/** Where a record was first published in its topic: for a replay, the position that it failed at, and otherwise its own. */
export function firstPositionIn(message: ConsumerMessage, topicId: string | undefined): LogPosition {
  return withOwnPosition(message, topicId).at(-1)!;
}

/** Where a moved message was first published in `topic`; `undefined` if its header does not say. */
export function recordedPositionIn(message: ConsumerMessage, topic: string): LogPosition | undefined {
  return read(message).entries.findLast((entry) => entry.topic === topic);
}

function withOwnPosition(message: ConsumerMessage, topicId: string | undefined): readonly LogPosition[] {
  const { topic, partition, offset } = message;
  const own = { topic, partition, offset, topicId };
  const { entries, digest } = read(message);
  const last = entries.at(-1);
  if (last?.topic !== topic) return [...entries, own];
  return isEarlierPosition(last, own) && digest === digestOf(message) ? entries : entries.with(-1, own);
}

function read({ headers }: ConsumerMessage): ReturnType<typeof parsePositions> {
  return parsePositions(headers.get(positionsHeader)?.toString() ?? '');
}

function headerOf(entries: readonly LogPosition[], suffix: string): Headers {
  const texts = entries
    .slice(-maxEntries)
    .map(({ topic, partition, offset, topicId = '' }) => `${topic}:${partition}:${offset}:${topicId}`);
  return texts.length === 0 ? [] : [[positionsHeader, `${texts.join(',')}${suffix}`]];
}

function digestOf({ value }: ConsumerMessage): string {
  return hash('sha256', value ?? '', 'hex').slice(0, 16);
}
