import { hash } from 'node:crypto';
import { isEarlierPosition, parsePositions, positionsHeader } from '@sendonce/kafka-protocol/common';
import { type ConsumedMessage, headerValues, type LogPosition } from '../model/message.ts';

// `sendonce-positions` is trusted only within its scope. Outside retry topics and `originalTopics`, it counts only for
// an earlier offset of the same partition with a matching digest. A producer therefore cannot claim another topic's or
// a future position.

function read({ headers }: ConsumedMessage): ReturnType<typeof parsePositions> {
  const value = headerValues(headers, positionsHeader).findLast((each) => each !== undefined);
  return parsePositions(Buffer.from(value ?? '').toString());
}

/** The topic from which the message came to `topic`, which must be trusted. */
export function topicBefore(message: ConsumedMessage, topic: string): string | undefined {
  const { entries } = read(message);
  return entries[entries.findLastIndex((entry) => entry.topic === topic) - 1]?.topic;
}

/** The message's position in `topic`, to which a trusted retry or dead-letter topic attributes it. */
export function positionIn(message: ConsumedMessage, topic: string): LogPosition | undefined {
  return read(message).entries.findLast((entry) => entry.topic === topic);
}

/**
 * The position of a message before it was returned to its topic. Any producer can write the header, so it counts only for an earlier message of
 * the same partition, or for an earlier topic of the same name.
 */
export function positionBeforeReturn(message: ConsumedMessage, own: LogPosition): LogPosition | undefined {
  const { entries, digest } = read(message);
  const last = entries.at(-1);
  if (last?.topic !== own.topic || digest !== hash('sha256', message.value ?? '', 'hex').slice(0, 16)) return undefined;
  return isEarlierPosition(last, own) ? last : undefined;
}
