import { causesOf, fieldOf, reasonsOf, SendonceError, withSummary } from '@sendonce/foundation';
import { forwarded } from '@sendonce/producer-core/transport';
import type { Failure, Redactor } from '../model/failure-policy.ts';
import type { DeadLetterProducer, MovedRecord } from '../model/moved-record.ts';
import { movedRecords } from './dead-letter-record.ts';

/**
 * Upper bounds for what a record takes beyond its data: the batch header and the record's own fields, and the length fields of a header.
 */
const recordOverheadBytes = 100;
const headerOverheadBytes = 10;

/**
 * Writes a failed message to `topic`. Resolves once it is acknowledged, or committed if transactions are used. The size limits of the
 * producer and the topic are not known here, so a record that is rejected as too large is sent again with shorter headers.
 *
 * If a dead letter is too large for its topic, sendonce shortens or drops the headers that describe the failure. If it still does not fit,
 * its partition is blocked, and `health()` gives the size limit to set. Set the dead-letter topic's `max.message.bytes` to the original
 * topic's plus 4 kB, and the producer's `maxRequestSize` to the same value.
 */
export async function moveTo(
  topic: string,
  failure: Failure,
  producer: DeadLetterProducer,
  redact: Redactor | undefined,
): Promise<void> {
  const records = movedRecords(topic, failure, await reasonsOf(failure.error, redact)).map(forwarded);
  let cause: unknown;
  for (const record of records) {
    try {
      await (failure.move === undefined ? producer.send(record, { signal: failure.signal }) : failure.move(record));
      return;
    } catch (error) {
      if (!isTooLarge(error)) throw error;
      cause = error;
    }
  }
  throw withSummary(
    new SendonceError(
      `The record is too large for topic "${topic}", even with shortened headers. Raise that topic's max.message.bytes and the producer's maxRequestSize to at least ${sizeOf(records[0]!)}.`,
      { code: 'RECORD_TOO_LARGE', cause },
    ),
  );
}

/**
 * Returns whether a send failed because the record is too large. KafkaJS says so in `type`, and a `DeadLetterProducer` may wrap its
 * producer.
 */
export function isTooLarge(thrown: unknown): boolean {
  return [thrown, ...causesOf(thrown)].some(
    (error) => fieldOf(error, 'code') === 'RECORD_TOO_LARGE' || fieldOf(error, 'type') === 'MESSAGE_TOO_LARGE',
  );
}

function sizeOf({ key, value, headers }: MovedRecord): number {
  const bytes = [key, value, ...headers.flat()].reduce((sum, part) => sum + Buffer.byteLength(part ?? ''), 0);
  return bytes + recordOverheadBytes + headers.length * headerOverheadBytes;
}
