import { firstCodeHeader, laterCodeHeader } from '@sendonce/foundation';
import { withinKeyLimit } from '../key/key.ts';
import { isBytes } from '../key/type-headers.ts';
import { type ConsumedMessage, headerValues } from '../model/message.ts';

/**
 * Returns the key of a dead letter whose event was replayed, and has then failed with another error code than at first. Each code has one
 * key, however often it recurs. For any other message, returns `key`. See {@link firstCodeHeader}.
 *
 * `topicOf` returns the topic to which the key is scoped. If that is where the event has failed, as with `originalTopics`, the group takes the
 * dead letter for the event itself, so the key must stay.
 */
export function keyOfFailure(key: Buffer, message: ConsumedMessage, topicOf: () => string): Buffer {
  const first = lastText(message, firstCodeHeader);
  if (first === null) return key;
  const failedIn = lastText(message, 'parked-topic');
  const isDeadLetter = failedIn !== null && failedIn !== topicOf();
  const code = isDeadLetter ? (lastText(message, 'parked-error-code') ?? '') : laterCodeIn(message, topicOf());
  return code === null || code === first ? key : withinKeyLimit(Buffer.concat([key, Buffer.from(` failed:${code}`)]));
}

/** The header's value is `TOPIC CODE`, and counts only in that dead-letter topic. */
function laterCodeIn(message: ConsumedMessage, topic: string): string | null {
  const text = lastText(message, laterCodeHeader);
  return text?.startsWith(`${topic} `) ? text.slice(topic.length + 1) : null;
}

function lastText({ headers }: ConsumedMessage, name: string): string | null {
  const value = headerValues(headers, name).at(-1);
  return isBytes(value) ? Buffer.from(value).toString() : null;
}
