import { ConfigError } from '@sendonce/kafka-protocol/common';
import { unitsMs } from './text.ts';

/** @throws {ConfigError} */
export function readDuration(given: string, flag: string): number {
  const [, count, unit] = /^([1-9]\d*)\s*([dhms])$/.exec(given.trim().toLowerCase()) ?? [];
  if (count === undefined) throw new ConfigError(`${flag} must be a number and a unit, such as 7d or 36h.`, [flag]);
  return Number(count) * unitsMs[unit as keyof typeof unitsMs];
}

/**
 * A duration before now, or an ISO 8601 date or time, in milliseconds since the epoch.
 * @throws {ConfigError}
 */
export function readTime(given: string, flag: string): number {
  if (isDuration(given.toLowerCase())) return Math.max(0, Date.now() - readDuration(given, flag));
  const ms = /^\d{4}-\d\d-\d\d/.test(given) ? Date.parse(given) : Number.NaN;
  if (ms >= 0) return ms;
  throw new ConfigError(`${flag} must be a duration such as 2h, or a time such as 2026-03-01T12:00Z.`, [flag]);
}

/** Only lower-case units count, since `1M` may mean a month. */
export const isDuration = (given: string): boolean => /^\d+\s*[dhms]$/.test(given.trim());

/**
 * Like {@link readTime}, but a time needs its zone, since an operator's zone is rarely that of the machine which runs the command.
 * @throws {ConfigError}
 */
export function readZonedTime(given: string, flag: string): number {
  if (isDuration(given) || /:[\d.]+ ?(Z|UTC|[+-]\d\d(:?\d\d)?)$/i.test(given.trim()))
    return readTime(given.trim(), flag);
  throw new ConfigError(
    `${flag} must be a duration such as 90m, or a time with its zone, such as 2026-03-01T12:00+01:00.`,
    [flag],
  );
}
