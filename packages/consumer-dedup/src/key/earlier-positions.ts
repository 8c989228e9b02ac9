import { hash } from 'node:crypto';
import { isEarlierPosition, parsePositions, positionsHeader } from '@sendonce/foundation';
import { type ConsumedMessage, headerValues, type LogPosition } from '../model/message.ts';

// The `sendonce-positions` header lists a message's earlier positions, from before it was moved to a retry or dead-letter topic or replayed
// from one. A message without an idempotency key is identified by its original position, so a producer that forged the header could take
// another message's identity, and have that message skipped as a duplicate.
//
// The header is therefore trusted only in retry topics and in the topics that `originalTopics` lists. Elsewhere it counts only if it names
// an earlier position in the same topic, and has the digest of the message's value. So a producer cannot claim a position in another topic,
// or one in the future.

function read({ headers }: ConsumedMessage): ReturnType<typeof parsePositions> {
  const value = headerValues(headers, positionsHeader).findLast((each) => each !== undefined);
  return parsePositions(Buffer.from(value ?? '').toString());
}

/** Returns the topic that the message was in before it came to `topic`. Call this only for a message whose headers are trusted. */
export function topicBefore(message: ConsumedMessage, topic: string): string | undefined {
  const { entries } = read(message);
  return entries[entries.findLastIndex((entry) => entry.topic === topic) - 1]?.topic;
}

/** Returns the position that the message had in its original topic, `topic`. Call this only for a message whose headers are trusted. */
export function positionIn(message: ConsumedMessage, topic: string): LogPosition | undefined {
  return read(message).entries.findLast((entry) => entry.topic === topic);
}

/**
 * Returns the earlier position of a message that was written back to its own topic, as by a replay. That position comes from the
 * `sendonce-positions` header, which any producer can forge. So it is accepted only if it is earlier in the same partition, or if the topic
 * has been recreated since.
 */
export function positionBeforeReturn(message: ConsumedMessage, own: LogPosition): LogPosition | undefined {
  const { entries, digest } = read(message);
  const last = entries.at(-1);
  if (last?.topic !== own.topic || digest !== hash('sha256', message.value ?? '', 'hex').slice(0, 16)) return undefined;
  return isEarlierPosition(last, own) ? last : undefined;
}
