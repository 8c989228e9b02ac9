import type { ProducerState } from '../status/stats.ts';
import { cluster, type ErrorSource, inSeconds, type Outages, outageAfterMs } from './outages.ts';

/** A producer's health as plain JSON, suitable as the body of a health probe. Times are ISO 8601 in UTC. */
export interface ProducerHealth {
  /** The producer's state. */
  readonly state: ProducerState;
  /**
   * Whether a record that is sent now can be expected to be stored.
   *
   * It is false after five seconds of failures without a successful write.
   */
  readonly canSend: boolean;
  /** Since when the producer has been unable to send; `null` while it can. */
  readonly since: string | null;
  /** Why the producer cannot send; `null` while it can. */
  readonly reason: string | null;
  /** Records accepted but not yet acknowledged or failed. */
  readonly pendingRecords: number;
  /**
   * The partitions and topics that are unavailable, or the whole cluster.
   *
   * One is listed after five seconds of failures or silence while records wait for it, or once its records have waited for 25
   * seconds. The list has the ten oldest, and the oldest of each further topic. Other partitions may still work.
   */
  readonly blocked: readonly BlockedSource[];
  /** Names the quota while a broker slows the producer, which can still send. Otherwise it is absent. */
  readonly throttled?: string;
}

/** An error source: a partition, a topic or the whole cluster, that is currently unavailable. */
export interface BlockedSource {
  /** The source's name for display: `partition payments-3`, `topic payments` or `the cluster`. */
  readonly name: string;
  /** The topic, unless the source is the whole cluster. */
  readonly topic?: string | undefined;
  /** The partition, if the source is one. */
  readonly partition?: number | undefined;
  /** Since when the source has been unavailable. */
  readonly since: string;
  /** Why the source is unavailable. */
  readonly reason: string;
}

const blockedShown = 10;

export interface HealthFacts {
  readonly state: ProducerState;
  /** Why it is not ready, if there is a reason. */
  readonly error: Error | null;
  /** When it ceased to be ready, or was made. */
  readonly notReadySinceMs: number;
  readonly pendingRecords: number;
  readonly outages: Outages;
  /** The sources whose records have waited long, whether or not a request has failed. They do not affect `canSend`. */
  readonly longWaits: readonly OngoingError[];
  /** When the pending liveness probe was sent; `null` if none is pending. */
  readonly probeSentAtMs: number | null;
  readonly nowMs: number;
  readonly wallClockMs: number;
}

export interface OngoingError {
  readonly source: Omit<ErrorSource, 'isWaitedFor'>;
  readonly sinceMs: number;
  readonly reason: string;
}

/** Sources that are failing or unresponsive, oldest first. */
function ongoingErrorsOf({ outages: { lasting }, probeSentAtMs, nowMs }: HealthFacts): readonly OngoingError[] {
  const ongoing: OngoingError[] = [...lasting];
  if (
    probeSentAtMs !== null &&
    nowMs - probeSentAtMs >= outageAfterMs &&
    !lasting.some(({ source }) => source === cluster)
  ) {
    const reason = `No broker has responded for ${inSeconds(nowMs - probeSentAtMs)}.`;
    ongoing.push({ source: cluster, sinceMs: probeSentAtMs, reason });
  }
  return ongoing.sort(oldestFirst);
}

const oldestFirst = (one: OngoingError, other: OngoingError): number => one.sinceMs - other.sinceMs;

/** Shortens the list, which can have thousands of partitions, without losing a topic. */
function shownOf(ongoing: readonly OngoingError[]): OngoingError[] {
  const topics = new Set<string | undefined>();
  return ongoing.filter(({ source: { topic } }, index) => {
    const isFirstOfTopic = !topics.has(topic?.name);
    topics.add(topic?.name);
    return index < blockedShown || isFirstOfTopic;
  });
}

function blockedSourceOf({ source: { name, topic, index }, reason }: OngoingError, since: string): BlockedSource {
  return { name, topic: topic?.name, partition: index, since, reason };
}

export function healthOf(facts: HealthFacts): ProducerHealth {
  const { state, error, pendingRecords, outages, nowMs, wallClockMs } = facts;
  const timeOf = (atMs: number): string => new Date(wallClockMs - (nowMs - atMs)).toISOString();
  // A long wait says what the records wait for now, which may no longer be what has failed last.
  const waits = new Map(facts.longWaits.map(({ source, reason }) => [source, reason]));
  const ongoing = ongoingErrorsOf(facts).map((each) => ({ ...each, reason: waits.get(each.source) ?? each.reason }));
  const [oldest] = ongoing;
  const failing = new Set(ongoing.map(({ source }) => source));
  const waiting = facts.longWaits.filter(({ source }) => !failing.has(source)).sort(oldestFirst);
  const blocked = shownOf([...ongoing, ...waiting]).map((each) => blockedSourceOf(each, timeOf(each.sinceMs)));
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
  return { ...known, canSend: false, since, reason: `${oldest.source.name}: ${oldest.reason}` };
}
