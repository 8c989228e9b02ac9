import { hash } from 'node:crypto';
import { inputDigestIn, inputHeader, inputHeaderValue } from '@sendonce/foundation';
import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import type { ProducerRecord } from '@sendonce/producer-core';

/** Marks a record whose last {@link inputHeader} is its own, which the outbox leaves out of a derived idempotency key. */
const hasOwnInputHeader = Symbol.for('sendonce.own-input-header');

/**
 * Adds the {@link inputHeader} to the record of an event that has got defaults. `input` is its JSON without them.
 *
 * A header that was copied from another event of the topic is overridden by a later one, which is empty if there is no `input`. It is not
 * removed, since copied headers enter a derived key.
 */
export function withInputDigest(record: ProducerRecord, input: string | undefined): ProducerRecord {
  if (input === undefined && !hasCopiedDigest(record)) return record;
  const value = input ? inputHeaderValue(record.topic, hash('sha256', input, 'base64url').slice(0, 22)) : '';
  const headers = [...headerPairs(record.headers), [inputHeader, value] as const];
  return Object.assign({}, record, { headers, [hasOwnInputHeader]: true });
}

function hasCopiedDigest({ topic, headers }: ProducerRecord): boolean {
  const value = headerPairs(headers).findLast(([name]) => name === inputHeader)?.[1];
  return Boolean(value) && inputDigestIn(Buffer.from(value!).toString(), topic) !== null;
}
