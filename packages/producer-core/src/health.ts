import { cluster, inSeconds, type Outages, outageAfterMs } from './observe/outages.ts';
import type { ProducerState } from './stats/stats.ts';

/** How a producer is. Plain JSON: answer a probe with it as it is. Times are ISO 8601, in UTC. */
export interface ProducerHealth {
  readonly state: ProducerState;
  /** Whether a record sent now can be expected to be stored. False once nothing got through for five seconds. */
  readonly canSend: boolean;
  /** Since when it can't; `null` while it can. */
  readonly since: string | null;
  /** Why it can't; `null` while it can. */
  readonly reason: string | null;
  /** Records that were taken and not settled. */
  readonly pendingRecords: number;
  /** What has failed, or not answered, for five seconds or more while somebody waits for it: the ten oldest. Others may work. */
  readonly blocked: readonly BlockedPlace[];
}

export interface BlockedPlace {
  /** `partition payments-3`, or `the cluster`. */
  readonly name: string;
  readonly since: string;
  readonly reason: string;
}

const blockedShown = 10;

export interface Vitals {
  readonly state: ProducerState;
  /** Why it is not ready, if there is a reason. */
  readonly error: Error | null;
  /** When it ceased to be ready, or was made. */
  readonly notReadySinceMs: number;
  readonly pendingRecords: number;
  readonly outages: Outages;
  /** When the cluster was asked for a sign of life that it still owes; `null` when it owes none. */
  readonly askedAtMs: number | null;
  readonly nowMs: number;
  readonly wallClockMs: number;
}

interface Trouble {
  readonly name: string;
  readonly sinceMs: number;
  readonly reason: string;
}

/** What fails, and who says nothing. Oldest first. */
function troublesOf({ outages: { lasting }, askedAtMs, nowMs }: Vitals): readonly Trouble[] {
  const troubles = lasting.map(({ place: { name }, sinceMs, reason }) => ({ name, sinceMs, reason }));
  if (askedAtMs !== null && nowMs - askedAtMs >= outageAfterMs && !lasting.some(({ place }) => place === cluster)) {
    const reason = `No broker has answered for ${inSeconds(nowMs - askedAtMs)}.`;
    troubles.push({ name: cluster.name, sinceMs: askedAtMs, reason });
  }
  return troubles.sort((one, other) => one.sinceMs - other.sinceMs);
}

export function healthOf(vitals: Vitals): ProducerHealth {
  const { state, error, pendingRecords, outages, nowMs, wallClockMs } = vitals;
  const timeOf = (atMs: number): string => new Date(wallClockMs - (nowMs - atMs)).toISOString();
  const troubles = troublesOf(vitals);
  const [oldest] = troubles;
  const blocked = troubles
    .slice(0, blockedShown)
    .map(({ name, sinceMs, reason }) => ({ name, since: timeOf(sinceMs), reason }));
  const known = { state, pendingRecords, blocked };
  if (state !== 'ready') {
    const since = timeOf(vitals.notReadySinceMs);
    return { ...known, canSend: false, since, reason: error?.message ?? `The producer is ${state}.` };
  }
  // While anything is stored, what fails is a part.
  if (oldest === undefined || nowMs - outages.storedAtMs < outageAfterMs) {
    return { ...known, canSend: true, since: null, reason: null };
  }
  const since = timeOf(Math.max(oldest.sinceMs, outages.storedAtMs));
  return { ...known, canSend: false, since, reason: `${oldest.name}: ${oldest.reason}` };
}
