import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import type { OutboxRecord } from '@sendonce/outbox';
import { Attempt } from '@sendonce/postgres';
import type { IdempotencyKeyReader } from '@sendonce/producer-core';
import type { HandledHeaders } from '@sendonce/producer-core/transport';
import type { Log } from '../model/log.ts';

/** Warns, once for each topic, of a delayed event that will be a duplicate of the one being handled. */
export function rescheduledKeyWarning(
  log: Log,
  readKey: IdempotencyKeyReader | undefined,
): (record: OutboxRecord) => void {
  const warnedTopics = new Set<string>();
  return (record) => {
    const { topic, delayMs, at } = record;
    if ((delayMs === undefined && at === undefined) || warnedTopics.has(topic)) return;
    const handled = Attempt.find((attempt) => attempt.topic === topic)?.headers as HandledHeaders | null | undefined;
    if (!handled) return;
    const key = keyIn(record.headers) ?? textOf(readKey?.(record));
    if (key === null || !handled().some((headers) => keyIn(headers) === key)) return;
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
