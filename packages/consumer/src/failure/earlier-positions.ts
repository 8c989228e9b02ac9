import { hash } from 'node:crypto';
import type { LogPosition } from '../model/deduplicator.ts';
import type { ConsumerMessage } from '../model/message.ts';

/**
 * Where a moved message has been, oldest first and without retry topics: `topic:partition:offset:topicId`, separated by commas. A deduplicator
 * takes a position key from it. A move appends the position that was really read, so a forged entry never stands for the topic it came from.
 * A message that is written back to the last entry's topic also gets `;` and a digest of its value, so that another message which copies its
 * headers is not taken for it. `@sendonce/consumer-dedup` reads the same format.
 */
export const positionsHeader = 'sendonce-positions';
const maxEntries = 8;
const entryPattern = /^([\w.-]{1,249}):(\d{1,10}):(\d{1,19}):([^,;:]{0,64})$/;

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

function withOwnPosition(message: ConsumerMessage, topicId: string | undefined): readonly LogPosition[] {
  const { topic, partition, offset } = message;
  const own = { topic, partition, offset, topicId };
  const { entries, digest } = read(message);
  const last = entries.at(-1);
  if (last?.topic !== topic) return [...entries, own];
  const isRecreated = last.topicId !== undefined && topicId !== undefined && last.topicId !== topicId;
  const isEarlier = isRecreated || (last.partition === partition && last.offset < offset);
  return isEarlier && digest === digestOf(message) ? entries : entries.with(-1, own);
}

function read({ headers }: ConsumerMessage): { entries: readonly LogPosition[]; digest: string | undefined } {
  const [list = '', digest] = (headers.get(positionsHeader)?.toString() ?? '').split(';');
  const entries = list.split(',').flatMap((text) => {
    const [, topic, partition, offset, topicId] = entryPattern.exec(text) ?? [];
    if (topic === undefined) return [];
    return [{ topic, partition: Number(partition), offset: BigInt(offset!), topicId: topicId || undefined }];
  });
  return { entries, digest };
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
