import { createHash } from 'node:crypto';
import type { ConsumerMessage } from '../model/message.ts';
import { type Headers, returnedTimes } from './own-headers.ts';

// Other clients and earlier releases copy headers that they do not know: to new events, to retry topics, and to the replay of another
// group's dead letter. Skipping those would lose them, so a digest ties the header to one replay of one record to one topic.

/** `DIGEST:GROUP` */
export const replayFor = 'sendonce-replay-for';

type Content = Pick<ConsumerMessage, 'topic' | 'key' | 'value'>;

function prefixOf({ topic, key, value }: Content, times: string): string {
  const digest = createHash('sha256');
  for (const part of [`${topic} ${times} ${key?.length ?? -1} `, key, value]) digest.update(part ?? '');
  return `${digest.digest('hex').slice(0, 8)}:`;
}

export function addressedTo(group: string | null, record: Content, times: string): Headers {
  return group === null ? [] : [[replayFor, prefixOf(record, times) + group]];
}

/** The only group that is to handle a replayed record; `null` for a record that is for every group. */
export function addresseeOf(record: Content & Pick<ConsumerMessage, 'headers'>): string | null {
  const { topic, headers } = record;
  const text = headers.get(replayFor)?.toString();
  // The application may have sent a dead letter back itself, with all its headers.
  if (text === undefined || headers.get('parked-topic')?.toString() === topic) return null;
  const prefix = prefixOf(record, String(headers.get(returnedTimes)));
  return text.startsWith(prefix) ? text.slice(prefix.length) : null;
}

/** Leaves out the replays for other groups. */
export function messagesFor(groupId: string, messages: ConsumerMessage[]): ConsumerMessage[] {
  const isForGroup = (message: ConsumerMessage): boolean =>
    message.headers.length === 0 || (addresseeOf(message) ?? groupId) === groupId;
  return messages.every(isForGroup) ? messages : messages.filter(isForGroup);
}
