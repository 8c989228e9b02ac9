import { hash } from 'node:crypto';
import { checkFields, fail } from '@sendonce/kafka-protocol/option-reader';
import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import { Attempt, type Claim } from '@sendonce/postgres';
import type { ProducerRecord, RecordBytes } from '@sendonce/producer-core';
import type { Due } from './delay.ts';

// On import, since a handler may be the first to create an outbox.
Attempt.isAlwaysNeeded = true;

export interface AddOptions {
  /**
   * In a deduplication handler: the message that the records result from, or an array with the message of each record. Their default
   * `idempotency-key` is derived from it, so a batch handler must pass it. `null` gives them random keys.
   * @defaultValue the message of a single-message handler
   */
  readonly message?: object | readonly (object | null)[] | null | undefined;
}

/**
 * For a record that a deduplication handler sends without the outbox: the next `idempotency-key` that `add` would derive outside the
 * handler's transaction. `null` outside a handler, or if the message is not known.
 */
export function deriveIdempotencyKey(
  record: ProducerRecord,
  options: { readonly message?: object | null | undefined } = {},
): string | null {
  return derivedKey(withKeyBasis(record, record), options.message, null);
}

const keyBasis = Symbol.for('sendonce.key-basis');

/** The client marks a typed event with its JSON before the schema's defaults, which a repeat would compute anew. */
export function withKeyBasis(record: ProducerRecord, given: object): ProducerRecord {
  return keyBasis in given ? { ...record, value: given[keyBasis] as string } : record;
}

/** `owner` is the claim of the handler whose transaction the record is written in, if any. */
export function derivedKey(
  record: ProducerRecord,
  message: object | null | undefined,
  owner: Claim | null,
  due: Due | null = null,
): string | null {
  if (message === null) return null;
  // That transaction commits all records of a message or none. So a repeat's nth record for a topic is the same event, even with a new
  // timestamp or generated ID in it.
  if (owner !== null) return owner.nextKey(message, record.topic);
  const claim = Attempt.currentClaim();
  // A handler that has a transaction and writes in another one wants that record whatever becomes of the message.
  if (claim === null || (claim.hasTransaction && message === undefined)) return null;
  // A repeat may skip what the first call committed, and the context may have leaked to other work. A key that two events share loses
  // one of them, so only equal records can share it.
  return claim.nextKey(message, `${record.topic} ${contentDigest(record)}${due === null ? '' : JSON.stringify(due)}`);
}

function contentDigest({ key = null, value, partition, headers }: ProducerRecord): string {
  const digest = (bytes: RecordBytes): string | null => (bytes === null ? null : hash('sha256', bytes, 'base64'));
  const pairs = headerPairs(headers).map(([name, each]) => [name, digest(each)]);
  return hash('sha256', JSON.stringify([digest(key), digest(value), partition, pairs]), 'base64');
}

/** The message of each record. @throws {ConfigError} */
export function readMessages(options: AddOptions, records: number): readonly (object | null | undefined)[] {
  checkFields('outbox.add', options, ['message']);
  const { message } = options;
  const messages: readonly unknown[] = Array.isArray(message) ? message : new Array(records).fill(message);
  if (message !== undefined && (messages.length !== records || messages.some((each) => typeof each !== 'object'))) {
    fail('message', 'a message of the handler, an array with one for each record, or null', message);
  }
  return messages as readonly (object | null | undefined)[];
}
