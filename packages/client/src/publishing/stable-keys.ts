import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import type { OutboxRecord } from '@sendonce/outbox';
import type { IdempotencyKeyReader, RecordBytes } from '@sendonce/producer-core';
import { keyPlaceholder } from '@sendonce/producer-core/transport';
import type { OutgoingEvent } from '../model/event.ts';
import { hasDedupKey } from '../model/wire-format.ts';

export function idempotencyKeyOf({ headers }: OutboxRecord): RecordBytes | undefined {
  return headerPairs(headers).find(([name]) => name === 'idempotency-key')?.[1];
}

/** Whether the application has given the record of `event` an identity, so that consumers need no random key to recognise a repeat. */
export function hasStableKey(
  event: OutgoingEvent,
  record: OutboxRecord,
  readKey: IdempotencyKeyReader | undefined,
): boolean {
  if (idempotencyKeyOf(record) || readKey?.(record)) return true;
  // The topic's `dedup.key` identifies the event, unless that reads a header which the application has left out, and which holds a
  // placeholder for a generated key.
  return (
    hasDedupKey in Object(event.value) && headerPairs(record.headers).every(([, value]) => value !== keyPlaceholder)
  );
}
