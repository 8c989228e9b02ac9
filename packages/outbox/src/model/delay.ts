import { hash } from 'node:crypto';
import { types } from 'node:util';
import { ConfigError } from '@sendonce/kafka-protocol/common';
import { fail } from '@sendonce/kafka-protocol/option-reader';
import type { ProducerRecord } from '@sendonce/producer-core';

/** A record for the outbox. With `delayMs` or `at` it replaces a pending record with the same `idempotency-key`. */
export interface OutboxRecord extends ProducerRecord {
  /** Publishes it this long after it is written, by the database's clock. */
  readonly delayMs?: number | undefined;
  /** Publishes it at this time, by the database's clock: a `Date`, or milliseconds since the Unix epoch. */
  readonly at?: Date | number | undefined;
}

/** In whole milliseconds: after the statement that writes the row, or after the Unix epoch. */
export type Due = { readonly delay: number } | { readonly epoch: number };

/** The end of the year 9999. */
const maxMs = 253_402_300_799_999;

const isInRange = (ms: unknown): ms is number => typeof ms === 'number' && ms >= 0 && ms <= maxMs;

/** `null` for a record without a delay. @throws {ConfigError} */
export function dueOf({ delayMs, at }: OutboxRecord): Due | null {
  if (at === undefined) {
    if (delayMs === undefined) return null;
    return isInRange(delayMs)
      ? { delay: Math.ceil(delayMs) }
      : fail('delayMs', 'a number of milliseconds, 0 or more', delayMs);
  }
  if (delayMs !== undefined) throw new ConfigError('Give an event delayMs or at, not both.', ['delayMs', 'at']);
  const ms = types.isDate(at) ? at.getTime() : at;
  return isInRange(ms)
    ? { epoch: Math.ceil(ms) }
    : fail('at', 'a Date or milliseconds since the Unix epoch, in the years 1970 to 9999', at);
}

/** What a pending row is found by, in hexadecimal. The key itself may be bytes, or too long for an index. */
export function digestOf(idempotencyKey: string | Uint8Array): string {
  return hash('sha256', idempotencyKey, 'hex');
}

/** @throws {ConfigError} */
export function readIdempotencyKey(given: unknown): string {
  return typeof given === 'string' && given.trim() !== ''
    ? given
    : fail('idempotencyKey', 'text that is not blank', given);
}
