import { createHash } from 'node:crypto';
import type { ConsumerMessage } from '../model/message.ts';
import { type Headers, returnedTimes } from './own-headers.ts';

// A replayed dead letter is meant only for the group in which it failed, since other groups have already handled the event. A header names
// that group, and consumers of other groups skip the record.
//
// Other clients copy headers that they do not know: to new events, to retry topics, and to the replay of another
// group's dead letter. Skipping those records would lose them, so a digest ties the header to one replay of one record to one topic.

/** The header that names the group for which a replay is meant. Its value has the form `DIGEST:GROUP`. */
export const replayFor = 'sendonce-replay-for';

type Content = Pick<ConsumerMessage, 'topic' | 'key' | 'value'>;

function prefixOf({ topic, key, value }: Content, times: string): string {
  const digest = createHash('sha256');
  for (const part of [`${topic} ${times} ${key?.length ?? -1} `, key, value]) digest.update(part ?? '');
  return `${digest.digest('hex').slice(0, 8)}:`;
}

/**
 * Returns the header that addresses a record's replay number `times` to `group`, or no header if `group` is `null`.
 *
 * A replay adds about 180 bytes of headers. If the record is then too large for its topic, and other groups read that, the replay stops at
 * it. Raise the topic's `max.message.bytes`.
 */
export function addressedTo(group: string | null, record: Content, times: string): Headers {
  return group === null ? [] : [[replayFor, prefixOf(record, times) + group]];
}

/** Returns the only group that should handle a replayed record, or `null` if the record is for every group. */
export function addresseeOf(record: Content & Pick<ConsumerMessage, 'headers'>): string | null {
  const { topic, headers } = record;
  const text = headers.get(replayFor)?.toString();
  // The header is ignored if the application has itself copied a dead letter back to its topic, with all its headers.
  if (text === undefined || headers.get('parked-topic')?.toString() === topic) return null;
  const prefix = prefixOf(record, String(headers.get(returnedTimes)));
  return text.startsWith(prefix) ? text.slice(prefix.length) : null;
}

/** Returns the messages without the replays that are addressed to other groups. */
export function messagesFor(groupId: string, messages: ConsumerMessage[]): ConsumerMessage[] {
  const isForGroup = (message: ConsumerMessage): boolean =>
    message.headers.length === 0 || (addresseeOf(message) ?? groupId) === groupId;
  return messages.every(isForGroup) ? messages : messages.filter(isForGroup);
}
