import { hash } from 'node:crypto';
import { types } from 'node:util';
import { ConfigError, isTopicName } from '@sendonce/foundation';
import { checkFields, fail } from '@sendonce/foundation/option-reader';
import type { ProducerRecord } from '@sendonce/producer-core';

/**
 * An event for the outbox.
 *
 * With `delayMs` or `at`, it is a delayed event. That replaces a waiting one with the same topic, tenant and idempotency key, and is refused
 * if their record keys differ. An event without a delay replaces nothing. A delayed event's default `timestamp` is when the relay sends it.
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

/** The property in which the sendonce client gives a delayed record the tenant that its topic's definition reads. */
export const tenantMark: unique symbol = Symbol.for('sendonce.tenant');

/** The options of `outbox.cancel`, which tell apart delayed events with the same idempotency key. */
export interface OutboxCancelOptions {
  /**
   * The topic of the event to cancel.
   * @defaultValue any topic
   */
  readonly topic?: string;
  /**
   * The tenant of the event to cancel, if the sendonce client has published it from a topic's definition with `dedup.tenant`. Such an
   * event is not cancelled without it.
   * @defaultValue none
   */
  readonly tenant?: string | Uint8Array;
}

export interface DelayedSelector {
  readonly idempotencyKey: string | Uint8Array;
  readonly topic?: string | undefined;
  readonly tenant?: string | Uint8Array | undefined;
}

const isText = (given: unknown): given is string => typeof given === 'string' && given.trim() !== '';

/** Validates the arguments of `cancel`. @throws {ConfigError} */
export function readDelayedSelector(idempotencyKey: unknown, options: OutboxCancelOptions): DelayedSelector {
  if (!isText(idempotencyKey)) fail('idempotencyKey', 'text that is not blank', idempotencyKey);
  checkFields('outbox.cancel', options, ['topic', 'tenant']);
  const { topic, tenant } = options;
  // An explicit `undefined` is refused: it is probably a missing field, and would let `cancel` remove somebody else's event.
  if ('topic' in options && !(isText(topic) && isTopicName(topic))) fail('topic', "a topic's name", topic);
  if ('tenant' in options && !isText(tenant) && !(tenant instanceof Uint8Array))
    fail('tenant', 'text that is not blank, or bytes', tenant);
  return { idempotencyKey, topic, tenant: tenant && Buffer.from(tenant) };
}
