import { createHash } from 'node:crypto';

// A replay is a new record with a new timestamp, so it carries the event's first one in a header. Every release keeps that header when it
// moves the event. Other clients also copy it to new events, so a digest ties it to the topic, key and value.

/** `DIGEST:MILLISECONDS` */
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

/** The header for the replay of an event that was published to `topic`. */
export function timestampHeaderOf(topic: string, event: Content, timestamp: number): readonly [string, string] {
  return [timestampHeader, prefixOf(topic, event) + timestamp];
}

/** The timestamp with which an event was published to `topic`; `null` unless it has been replayed since. */
export function timestampBeforeReplay(topic: string, event: Content): number | null {
  const text = event.headers.get(timestampHeader)?.toString();
  if (text === undefined) return null;
  const prefix = prefixOf(topic, event);
  return text.startsWith(prefix) ? millisecondsIn(text.slice(prefix.length)) : null;
}

/** Falls back on the record's own timestamp if a move had no room for the first one. */
export function sourceTimestampOf(
  message: Content & { readonly topic: string; readonly timestamp: number },
  sourceTopic: string,
): number {
  const delayed = sourceTopic === message.topic ? undefined : message.headers.get('delayed-timestamp')?.toString();
  const known = timestampBeforeReplay(sourceTopic, message) ?? (delayed === undefined ? null : millisecondsIn(delayed));
  return known ?? message.timestamp;
}
