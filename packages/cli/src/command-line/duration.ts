/**
 * Reads durations as people type them. A duration can select what a command deletes, so every character must be understood. The common
 * libraries guess instead: all read `1M` as a minute, and those that know `1h30m` also read `1-2h` as two hours.
 */
import { ConfigError } from '@sendonce/foundation';
import { longestTimerMs, wholeNumber } from '@sendonce/foundation/option-reader';

/** The units in the order in which they must be written. Months and years have no fixed length. */
const units: readonly (readonly [names: string, ms: number])[] = [
  ['w|wks?|weeks?', 604_800_000],
  ['d|days?', 86_400_000],
  ['h|hrs?|hours?', 3_600_000],
  ['m|mins?|minutes?', 60_000],
  ['s|secs?|seconds?', 1_000],
];
const countPattern = String.raw`(\d+(?:\.\d+)?|\.\d+)\s*`;
const separatorPattern = String.raw`(?:$|,?\s*(?:and\s+)?(?=\d))`;
/** Captures the count of each of the `units`. */
const duration = new RegExp(
  `^${units.map(([names]) => `(?:${countPattern}(?:${names})${separatorPattern})?`).join('')}$`,
  'i',
);
/** After a larger unit, as in `1H30M`, the same letter can only mean minutes. */
const maybeMonths = /^[\d.\s]+M(?![a-zA-Z])/;

/** Returns the whole milliseconds of a positive duration such as `1h30m` or `1.5 hours`, or `null` for any other text. */
export function durationMsOf(given: string): number | null {
  const counts = duration.exec(given.trim())?.slice(1);
  if (counts === undefined || maybeMonths.test(given)) return null;
  const ms = Math.round(units.reduce((sum, [, unitMs], index) => sum + Number(counts[index] ?? 0) * unitMs, 0));
  return ms > 0 ? ms : null;
}

const maxSeconds = Math.floor(longestTimerMs / 1_000);

/**
 * Reads `--timeout`, which is a number of seconds or a duration, as whole seconds.
 * @throws {ConfigError}
 */
export function readTimeoutSeconds(given: string): number {
  const ms = durationMsOf(given);
  try {
    return wholeNumber(undefined, { min: 1, max: maxSeconds })(
      ms === null ? given : Math.ceil(ms / 1_000),
      '--timeout',
    );
  } catch {
    const expected = `a whole number from 1 to ${maxSeconds}, or a duration of that many seconds, such as 2min`;
    throw new ConfigError(`--timeout must be ${expected}.`, ['--timeout']);
  }
}
