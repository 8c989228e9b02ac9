import { hash } from 'node:crypto';
import { isEarlierPosition, type LogPosition, parsePositions, positionsHeader } from '@sendonce/foundation';
import type { ConsumerMessage } from '../model/message.ts';

// Writes the header that lists a moved message's earlier positions. A deduplication key may be made from a message's position, which
// changes with every move, so the header lets a replayed message keep its key.
//
// Any producer can write the header. So a move appends the position at which the message was really read, and a forged entry is never
// mistaken for the message's position in that topic. The header of a replay also has a digest of the value, so that a different message
// with copied headers is not mistaken for the replayed one.

const maxEntries = 8;
/** Begins the last item of a moved record's list, which names the topic that it was moved to. Readers of positions skip that item. */
const destinationMark = ',to=';
/** Begins the item before that, which only a dead letter has, and only if its group keeps idempotency keys for less than the default. */
const retentionMark = ',keys=';
/** The default of `dedup.retentionMs`. */
export const defaultKeyRetentionMs = 604_800_000;

/** The topic to which a message is moved. `keyRetentionMs` is given for a dead-letter topic. */
interface Destination {
  readonly topic: string;
  readonly keyRetentionMs?: number | undefined;
}

type Headers = (readonly [name: string, value: string])[];

/**
 * Returns the header of earlier positions for a message that is moved out of its topic: the positions that the message already lists,
 * followed by its position in the topic that it leaves.
 */
export function positionsAfter(message: ConsumerMessage, topicId: string | undefined, to: Destination): Headers {
  return headerOf(withOwnPosition(message, topicId), itemsFor(to));
}

/**
 * Returns the header of earlier positions for a message that leaves a retry topic. The header never lists positions in retry topics, so no
 * entry is added.
 */
export function positionsKept(message: ConsumerMessage, to: Destination): Headers {
  return headerOf(read(message).entries, itemsFor(to));
}

function itemsFor({ topic, keyRetentionMs = defaultKeyRetentionMs }: Destination): string {
  return (keyRetentionMs < defaultKeyRetentionMs ? retentionMark + keyRetentionMs : '') + destinationMark + topic;
}

/** Returns for how long a dead letter's group keeps idempotency keys, or the default if the dead letter does not say. */
export function keyRetentionMsOf({ headers }: ConsumerMessage): number {
  const recorded = Number.parseInt(headers.get(positionsHeader)?.toString().split(retentionMark)[1] ?? '', 10);
  return recorded > 0 ? recorded : defaultKeyRetentionMs;
}

/** Returns the retry or dead-letter topic for which a record's headers were written, or `null` if they do not say, as up to 0.12.0. */
export function destinationIn({ headers }: ConsumerMessage): string | null {
  return headers.get(positionsHeader)?.toString().split(destinationMark)[1] ?? null;
}

/**
 * Returns the header of earlier positions for a dead letter that is replayed to `topic`. If the dead letter lists no position in `topic`,
 * as when it was written without this header, `deadLetteredFrom` becomes the only entry.
 */
export function positionsBack(message: ConsumerMessage, topic: string, deadLetteredFrom: LogPosition | null): Headers {
  const { entries } = read(message);
  const kept = entries.slice(0, entries.findLastIndex((entry) => entry.topic === topic) + 1);
  return headerOf(kept.length > 0 || deadLetteredFrom === null ? kept : [deadLetteredFrom], `;${digestOf(message)}`);
}

/** Returns where a record was first published in its topic: for a replay, the position at which it failed, and otherwise its own. */
export function firstPositionIn(message: ConsumerMessage, topicId: string | undefined): LogPosition {
  return withOwnPosition(message, topicId).at(-1)!;
}

/** Returns where a moved message was first published in `topic`, or `undefined` if its positions header does not say. */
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
