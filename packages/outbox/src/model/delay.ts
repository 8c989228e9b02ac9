import { hash } from 'node:crypto';
import { types } from 'node:util';
import { ConfigError } from '@sendonce/kafka-protocol/common';
import { fail } from '@sendonce/kafka-protocol/option-reader';
import type { ProducerRecord } from '@sendonce/producer-core';

/** A record for the outbox. With `delayMs` or `at` it replaces a pending record with the same `idempotency-key`. */
export interface OutboxRecord extends ProducerRecord {
  /** Publishes it this long after it is written, by the database's clock. Up to a minute below 0 means now. */
  readonly delayMs?: number | undefined;
  /** Publishes it at this time, by the database's clock: a `Date`, ISO 8601 text with a zone, or milliseconds since the Unix epoch. */
  readonly at?: Date | number | string | undefined;
}

/** In whole milliseconds: after the statement that writes the row, or after the Unix epoch. */
export type Due = { readonly delay: number } | { readonly epoch: number };

/** The end of the year 9999. */
const maxMs = 253_402_300_799_999;
/** In 1973. Less is a time in seconds, a duration, or `new Date(null)`. */
const earliestMs = 1e11;
/** `deadline - Date.now()` is negative if the deadline has just passed. */
const leastDelayMs = -60_000;
/** The years 2017 to 2065. A delay of a century, meaning never, is above them. */
const timestamps = [1.5e12, 3e12] as const;
const isoTime = /^(\d{4}-\d\d-\d\d)T\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/;

const isBetween = (ms: unknown, min: number, max: number): boolean => typeof ms === 'number' && ms >= min && ms <= max;

/** `null` for a record without a delay. @throws {ConfigError} */
export function dueOf({ delayMs, at }: OutboxRecord): Due | null {
  if (at === undefined) return delayMs === undefined ? null : { delay: readDelay(delayMs) };
  if (delayMs !== undefined) throw new ConfigError('Give an event delayMs or at, not both.', ['delayMs', 'at']);
  const ms = types.isDate(at) ? at.getTime() : typeof at === 'string' ? readIsoTime(at) : at;
  // 0 is the same in every unit, and means at once.
  if (at === 0 || isBetween(ms, earliestMs, maxMs)) return { epoch: Math.ceil(ms) };
  return fail('at', 'a time in the years 1974 to 9999 (multiply seconds by 1000, and give a duration as delayMs)', at);
}

function readDelay(delayMs: number): number {
  if (!isBetween(delayMs, leastDelayMs, maxMs)) fail('delayMs', 'a number of milliseconds, 0 or more', delayMs);
  if (isBetween(delayMs, ...timestamps)) fail('delayMs', 'a duration (give a timestamp as at)', delayMs);
  return Math.max(0, Math.ceil(delayMs));
}

/** `Date.parse` alone would assume the process's zone, and read 30 February as a day in March. */
function readIsoTime(text: string): number {
  const day = isoTime.exec(text)?.[1];
  if (day !== undefined && new Date(day).toJSON()?.startsWith(day)) return Date.parse(text);
  return fail('at', 'a Date, milliseconds, or ISO 8601 text with a zone, such as "2030-01-31T09:00:00Z"', text);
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
