import { hash } from 'node:crypto';
import { types } from 'node:util';
import { ConfigError } from '@sendonce/foundation';
import { fail } from '@sendonce/foundation/option-reader';
import type { ProducerRecord } from '@sendonce/producer-core';

/**
 * An event for the outbox.
 *
 * With `delayMs` or `at`, it is a delayed event. That replaces a waiting one with the same idempotency key, even for another topic or
 * tenant. An event without a delay replaces nothing. A delayed event's default `timestamp` is when the relay sends it.
 */
export interface OutboxRecord extends ProducerRecord {
  /**
   * Publishes the event this long after it is written, by the database's clock.
   *
   * The event is never early. It can be late, since it waits while the outbox has a backlog, and while another instance takes over the
   * relay. If lateness matters, check the time in the handler.
   *
   * A negative delay of up to a minute means at once. A lower one is refused, and so is a number that looks like a timestamp.
   * @defaultValue no delay
   */
  readonly delayMs?: number | undefined;
  /**
   * Publishes the event at this time, by the database's clock.
   *
   * Give a `Date`, ISO 8601 text with a time zone, or milliseconds since 1970. A past time means at once. A number that looks like seconds
   * is refused.
   * @defaultValue no delay
   */
  readonly at?: Date | number | string | undefined;
}

/**
 * When a delayed record is due. `delay` is the whole milliseconds after the statement that writes its row, and `epoch` is a Unix time in
 * whole milliseconds.
 */
export type Due = { readonly delay: number } | { readonly epoch: number };

/** The latest time that a record may be due: the end of the year 9999. */
const maxMs = 253_402_300_799_999;
/**
 * The earliest `at` that is accepted, a time in 1973. A smaller number is a mistake: a time in seconds, a duration, or `new Date(null)`.
 */
const earliestMs = 1e11;
/** A slightly negative delay is accepted, because `deadline - Date.now()` is negative if the deadline has just passed. */
const leastDelayMs = -60_000;
/**
 * A `delayMs` in this range is refused, because it looks like a timestamp of the years 2017 to 2065. A delay of a century, which is a way
 * to say "never", is above the range.
 */
const timestamps = [1.5e12, 3e12] as const;
const isoTime = /^(\d{4}-\d\d-\d\d)T\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/;

const isBetween = (ms: unknown, min: number, max: number): boolean => typeof ms === 'number' && ms >= min && ms <= max;

/** Returns when a record is due, or `null` if it has no delay. @throws {ConfigError} */
export function dueOf({ delayMs, at }: OutboxRecord): Due | null {
  if (at === undefined) return delayMs === undefined ? null : { delay: readDelay(delayMs) };
  if (delayMs !== undefined) throw new ConfigError('Give an event delayMs or at, not both.', ['delayMs', 'at']);
  const ms = types.isDate(at) ? at.getTime() : typeof at === 'string' ? readIsoTime(at) : at;
  // 0 is accepted although it is below the minimum: it is the same time in every unit, and means "at once".
  if (at === 0 || isBetween(ms, earliestMs, maxMs)) return { epoch: Math.ceil(ms) };
  return fail('at', 'a time in the years 1974 to 9999 (multiply seconds by 1000, and give a duration as delayMs)', at);
}

function readDelay(delayMs: number): number {
  if (!isBetween(delayMs, leastDelayMs, maxMs)) fail('delayMs', 'a number of milliseconds, 0 or more', delayMs);
  if (isBetween(delayMs, ...timestamps)) fail('delayMs', 'a duration (give a timestamp as at)', delayMs);
  return Math.max(0, Math.ceil(delayMs));
}

/** Parses an ISO 8601 time strictly. `Date.parse` alone would assume the process's time zone, and read 30 February as a day in March. */
function readIsoTime(text: string): number {
  const day = isoTime.exec(text)?.[1];
  if (day !== undefined && new Date(day).toJSON()?.startsWith(day)) return Date.parse(text);
  return fail('at', 'a Date, milliseconds, or ISO 8601 text with a zone, such as "2030-01-31T09:00:00Z"', text);
}

/** Returns the hexadecimal hash by which a delayed row is looked up. The key itself may be binary, or too long for an index. */
export function digestOf(idempotencyKey: string | Uint8Array): string {
  return hash('sha256', idempotencyKey, 'hex');
}

/** Validates the key that `cancel` is given. @throws {ConfigError} */
export function readIdempotencyKey(given: unknown): string {
  return typeof given === 'string' && given.trim() !== ''
    ? given
    : fail('idempotencyKey', 'text that is not blank', given);
}
