import type { TableNames } from './names.ts';

// A generation of keys (see `generations.ts`) ends only when both the database's clock and this process's say so (rule D8). A database
// clock that jumped ahead would otherwise expire every key. Each consumer also records and renews the retention that it needs, so a shorter
// retention takes effect only after the requests for a longer one have expired.

/**
 * How long a consumer's request for a retention stays valid, as a multiple of that retention. A key processed just before the deduplicator
 * stops must still get its full retention. The request is renewed only once a tenth of the retention has passed, so it has to be valid for
 * more than 1.1 retentions.
 */
export const validityPerRetention = 1.2;
const renewedAt = 1.1;

/**
 * The time by the database's clock and by this process's. A clock jump must not expire keys, so
 * time has passed only when both agree. The process's clock is monotonic from its start, so system
 * clock corrections do not move it.
 */
export interface Clocks {
  /**
   * An SQL expression for the earlier of the two clocks' times. Expiry checks use it, so that a clock which is ahead expires no key
   * early.
   */
  readonly earlier: string;
  /**
   * An SQL expression for the later of the two clocks' times. A period's start is recorded with it, so that a clock which is behind
   * shortens no period.
   */
  readonly later: string;
}

export function ownClockSeconds(): string {
  return ((performance.timeOrigin + performance.now()) / 1000).toFixed(3);
}

export function readClocks(): Clocks {
  const own = `to_timestamp(${ownClockSeconds()})`;
  return { earlier: `least(clock_timestamp(), ${own})`, later: `greatest(clock_timestamp(), ${own})` };
}

/** SQL for the milliseconds of an interval. */
export function inMs(interval: string): string {
  return `(extract(epoch FROM ${interval}) * 1000)::float8`;
}

/** Returns SQL that records or renews this process's request to keep keys for `retentionMs`. It writes nothing after a recent renewal. */
export function requestRetention({ retentions }: TableNames, retentionMs: number, { later }: Clocks): string {
  const until = (times: number) => `${later} + ${Math.round(times * retentionMs)} * interval '1 ms'`;
  return `INSERT INTO ${retentions} AS promised VALUES (${retentionMs}, ${until(validityPerRetention)})
ON CONFLICT (retention_ms) DO UPDATE SET promised_until = excluded.promised_until
WHERE promised.promised_until NOT BETWEEN ${until(renewedAt)} AND excluded.promised_until`;
}

/**
 * Returns SQL that puts the longest retention with an unexpired request into force. It also resets the time of the last rotation if a fast
 * clock has set that in the future.
 */
export function applyRetention({ state, retentions }: TableNames, { earlier, later }: Clocks): string {
  return `UPDATE ${state} SET retention_ms = longest.ms, rotated_at = least(rotated_at, ${later})
FROM (SELECT max(retention_ms) AS ms FROM ${retentions} WHERE promised_until > ${earlier}) AS longest
WHERE longest.ms IS NOT NULL AND (retention_ms <> longest.ms OR rotated_at > ${later})`;
}
