import type { ProducerState } from '../status/stats.ts';
import { cluster, inSeconds, type Outages, outageAfterMs } from './outages.ts';

/** A producer's health as plain JSON, suitable as the body of a health probe. Times are ISO 8601 in UTC. */
export interface ProducerHealth {
  readonly state: ProducerState;
  /** Whether a record sent now can be expected to be written. False after five seconds of failures without a successful write. */
  readonly canSend: boolean;
  /** Since when the producer has been unable to send; `null` while it can. */
  readonly since: string | null;
  /** Why the producer cannot send; `null` while it can. */
  readonly reason: string | null;
  /** Records accepted but not yet acknowledged or failed. */
  readonly pendingRecords: number;
  /**
   * The ten oldest error sources that have had failures or no response for at least five seconds while records wait for them.
   * Other partitions may still work.
   */
  readonly blocked: readonly BlockedSource[];
  /** A text that names the quota while a broker throttles the producer, which can still send; otherwise absent. */
  readonly throttled?: string;
}

/** An error source: a partition, or the whole cluster, that is currently unavailable. */
export interface BlockedSource {
  /** `partition payments-3`, or `the cluster`. */
  readonly name: string;
  readonly since: string;
  readonly reason: string;
}

/** @deprecated Use {@link BlockedSource}. */
export type BlockedPlace = BlockedSource;

const blockedShown = 10;

export interface HealthFacts {
  readonly state: ProducerState;
  /** Why it is not ready, if there is a reason. */
  readonly error: Error | null;
  /** When it ceased to be ready, or was made. */
  readonly notReadySinceMs: number;
  readonly pendingRecords: number;
  readonly outages: Outages;
  /** When the pending liveness probe was sent; `null` if none is pending. */
  readonly probeSentAtMs: number | null;
  readonly nowMs: number;
  readonly wallClockMs: number;
}

interface OngoingError {
  readonly name: string;
  readonly sinceMs: number;
  readonly reason: string;
}

/** Sources that are failing or unresponsive, oldest first. */
function ongoingErrorsOf({ outages: { lasting }, probeSentAtMs, nowMs }: HealthFacts): readonly OngoingError[] {
  const ongoing = lasting.map(({ source: { name }, sinceMs, reason }) => ({ name, sinceMs, reason }));
  if (
    probeSentAtMs !== null &&
    nowMs - probeSentAtMs >= outageAfterMs &&
    !lasting.some(({ source }) => source === cluster)
  ) {
    const reason = `No broker has responded for ${inSeconds(nowMs - probeSentAtMs)}.`;
    ongoing.push({ name: cluster.name, sinceMs: probeSentAtMs, reason });
  }
  return ongoing.sort((one, other) => one.sinceMs - other.sinceMs);
}

export function healthOf(facts: HealthFacts): ProducerHealth {
  const { state, error, pendingRecords, outages, nowMs, wallClockMs } = facts;
  const timeOf = (atMs: number): string => new Date(wallClockMs - (nowMs - atMs)).toISOString();
  const ongoing = ongoingErrorsOf(facts);
  const [oldest] = ongoing;
  const blocked = ongoing
    .slice(0, blockedShown)
    .map(({ name, sinceMs, reason }) => ({ name, since: timeOf(sinceMs), reason }));
  const throttled = outages.throttles.describe(nowMs);
  const known = { state, pendingRecords, blocked, ...(throttled === null ? {} : { throttled }) };
  if (state !== 'ready') {
    const since = timeOf(facts.notReadySinceMs);
    return { ...known, canSend: false, since, reason: error?.message ?? `The producer is ${state}.` };
  }
  // As long as some writes succeed, the outage is partial.
  if (oldest === undefined || nowMs - outages.storedAtMs < outageAfterMs) {
    return { ...known, canSend: true, since: null, reason: null };
  }
  const since = timeOf(Math.max(oldest.sinceMs, outages.storedAtMs));
  return { ...known, canSend: false, since, reason: `${oldest.name}: ${oldest.reason}` };
}
