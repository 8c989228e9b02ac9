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
  // A placeholder stands in a header of the topic's `dedup.key` that the application has left to the outbox.
  return (
    hasDedupKey in Object(event.value) && headerPairs(record.headers).every(([, value]) => value !== keyPlaceholder)
  );
}
