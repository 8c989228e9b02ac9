import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import type { OutboxRecord } from '@sendonce/outbox';
import type { IdempotencyKeyReader } from '@sendonce/producer-core';
import { handledMessages } from '../model/client-attempt.ts';
import type { Log } from '../model/log.ts';

/**
 * Returns a function that warns, once for each topic, if a handler schedules a delayed event for the topic that it is handling, with the
 * idempotency key of the message being handled. Consumers would skip that event as a duplicate.
 */
export function rescheduledKeyWarning(
  log: Log,
  readKey: IdempotencyKeyReader | undefined,
): (record: OutboxRecord) => void {
  const warnedTopics = new Set<string>();
  return (record) => {
    const { topic, delayMs, at } = record;
    if ((delayMs === undefined && at === undefined) || warnedTopics.has(topic)) return;
    const handled = handledMessages(topic);
    if (handled === null) return;
    const key = keyIn(record.headers) ?? textOf(readKey?.(record));
    if (key === null || !handled.headers().some((headers) => keyIn(headers) === key)) return;
    warnedTopics.add(topic);
    log(
      `A handler has scheduled an event for topic "${topic}" with the key that it is handling, ${JSON.stringify(key)}. Consumers that still have that key will not handle the event. Give each occurrence its own idempotencyKey, such as one with its number.`,
      { code: 'SENDONCE_KEY_RESCHEDULED', topic },
    );
  };
}

function keyIn(headers: OutboxRecord['headers']): string | null {
  return textOf(headerPairs(headers).find(([name]) => name.toLowerCase() === 'idempotency-key')?.[1]);
}

function textOf(key: unknown): string | null {
  return typeof key === 'string' || key instanceof Uint8Array ? Buffer.from(key).toString() : null;
}
