import { ConfigError } from '@sendonce/foundation';
import { durationMsOf } from '../command-line/duration.ts';
import { unitsMs } from './text.ts';

/** Captures the day, the hour, the rest of the time, and the offset's hours and minutes. */
const zonedTime =
  /^(\d{4}-\d\d-\d\d)(?:T|\s+)(\d\d?)(:\d\d(?::\d\d(?:[.,]\d+)?)?)\s*(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?)$/i;
const endsWithZone = /:[\d.]+ ?(Z|UTC|[+-]\d\d(:?\d\d)?)$/i;

/** Returns the error for a value that is not what `flag` expects. */
function refusal(given: string, flag: string, expected: string): ConfigError {
  const hint = /^[\d.\s]+M\b/.test(given)
    ? ' M could mean minutes or months, so write 3m for three minutes, or 90d for three months.'
    : '';
  return new ConfigError(`${flag} must be ${expected}.${hint}`, [flag]);
}

const ageMsOf = (given: string): number | null => durationMsOf(given.replace(/\sago\s*$/i, ''));

/** Whether a time counts back from now. */
export const isDuration = (given: string): boolean => ageMsOf(given) !== null;

/** @throws {ConfigError} */
export function readDuration(given: string, flag: string): number {
  const ms = durationMsOf(given);
  if (ms !== null) return ms;
  throw refusal(given, flag, 'a number and a unit (s, m, h, d or w), such as 7d or 1h30m');
}

/** Returns exactly `ms` as the value of `--keep-sent`. */
export function durationWord(ms: number): string {
  const [unit, unitMs] = Object.entries(unitsMs).find(([, each]) => ms % each === 0) ?? ['s', unitsMs.s];
  return ms === 0 ? '0' : `${ms / unitMs}${unit}`;
}

/**
 * Reads a duration before now, or an ISO 8601 date or time, as milliseconds since the epoch.
 * @throws {ConfigError}
 */
export function readTime(given: string, flag: string): number {
  const ageMs = ageMsOf(given);
  if (ageMs !== null) return Math.max(0, Date.now() - ageMs);
  const time = inStandardForm(given) ?? given.trim();
  const day = /^\d{4}-\d\d-\d\d/.exec(time)?.[0];
  // `Date.parse` reads 31 November as 1 December.
  if (day !== undefined && !new Date(day).toJSON()?.startsWith(day))
    throw new ConfigError(`${flag} must be a day of the calendar, and ${day} is not.`, [flag]);
  const ms = day === undefined ? Number.NaN : Date.parse(time);
  if (ms >= 0) return ms;
  throw refusal(given, flag, 'a duration such as 2h, or a time such as 2026-03-01T12:00Z');
}

/**
 * Like {@link readTime}, but a time needs its zone, since an operator's zone is rarely that of the machine which runs the command.
 * @throws {ConfigError}
 */
export function readZonedTime(given: string, flag: string): number {
  const time = inStandardForm(given) ?? given.trim();
  if (isDuration(time) || endsWithZone.test(time)) return readTime(time, flag);
  throw refusal(given, flag, 'a duration such as 90m, or a time with its zone, such as 2026-03-01T12:00+01:00');
}

/** Rewrites a time with a zone in the one form for which `Date.parse` is specified. Returns `null` for any other text. */
function inStandardForm(given: string): string | null {
  const match = zonedTime.exec(given.trim());
  if (match === null) return null;
  const [, day, hour, rest, offsetHours = '+00', offsetMinutes = '00'] = match;
  return `${day}T${hour!.padStart(2, '0')}${rest!.replace(',', '.')}${offsetHours}:${offsetMinutes}`;
}
