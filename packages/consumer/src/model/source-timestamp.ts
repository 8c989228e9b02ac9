import { createHash } from 'node:crypto';

// Finds the timestamp that an event was first published with. A replay is a new record with a new timestamp, so it carries the first
// timestamp in a header, which every release of sendonce keeps when it moves the event. Other Kafka clients may also copy the header to new
// events, for which the timestamp would be wrong. So the header contains a digest of the topic, key and value, and is ignored if the digest
// does not match.

/** The header with a replayed event's first timestamp. Its value has the form `DIGEST:MILLISECONDS`. */
export const timestampHeader = 'sendonce-timestamp';

interface Content {
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: { get(name: string): Buffer | null | undefined };
}

function prefixOf(topic: string, { key, value }: Content): string {
  const digest = createHash('sha256');
  for (const part of [`${topic} ${key?.length ?? -1} `, key, value]) digest.update(part ?? '');
  return `${digest.digest('hex').slice(0, 8)}:`;
}

const millisecondsIn = (text = ''): number | null => (/^-?\d{1,15}$/.test(text) ? Number(text) : null);

/** Returns the timestamp header for the replay of an event that was published to `topic`. */
export function timestampHeaderOf(topic: string, event: Content, timestamp: number): readonly [string, string] {
  return [timestampHeader, prefixOf(topic, event) + timestamp];
}

/** Returns the timestamp with which a replayed event was first published to `topic`, or `null` if the event is no replay. */
export function timestampBeforeReplay(topic: string, event: Content): number | null {
  const text = event.headers.get(timestampHeader)?.toString();
  if (text === undefined) return null;
  const prefix = prefixOf(topic, event);
  return text.startsWith(prefix) ? millisecondsIn(text.slice(prefix.length)) : null;
}

/**
 * Returns the timestamp that a message was first published with. That is the record's own timestamp if the message was never moved, or if
 * the moved record had no room for the header.
 */
export function sourceTimestampOf(
  message: Content & { readonly topic: string; readonly timestamp: number },
  sourceTopic: string,
): number {
  const delayed = sourceTopic === message.topic ? undefined : message.headers.get('delayed-timestamp')?.toString();
  const known = timestampBeforeReplay(sourceTopic, message) ?? (delayed === undefined ? null : millisecondsIn(delayed));
  return known ?? message.timestamp;
}
