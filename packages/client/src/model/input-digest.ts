import { hash } from 'node:crypto';
import { inputHeader, inputHeaderValue } from '@sendonce/foundation';
import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import type { ProducerRecord } from '@sendonce/producer-core';

/**
 * Gives the record of an event that has got defaults its {@link inputHeader}, and removes one that was copied from another event. `input` is
 * the event's JSON without the defaults.
 */
export function withInputDigest(record: ProducerRecord, input: string | undefined): ProducerRecord {
  const given = headerPairs(record.headers);
  const headers = given.filter(([name]) => name !== inputHeader);
  if (input === undefined) return headers.length === given.length ? record : { ...record, headers };
  const digest = hash('sha256', input, 'base64url').slice(0, 22);
  return { ...record, headers: [...headers, [inputHeader, inputHeaderValue(record.topic, digest)]] };
}
