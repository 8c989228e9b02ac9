import { fetchingPlaceOf, groupPlace, placeOf, topicPlaceOf } from './observe/error-sources.ts';
import type { OngoingErrors } from './observe/ongoing-errors.ts';
import type { Partition, PartitionState } from './partition/partition.ts';

/**
 * - `joining`: it is on its way into its group, or the group is out of reach.
 * - `ready`: it is in its group, with or without partitions.
 */
export type ConsumerState = 'joining' | 'ready' | 'closing' | 'closed';

/** How a consumer is. Plain JSON: answer a probe with it as it is. Times are ISO 8601, in UTC. */
export interface ConsumerHealth {
  readonly state: ConsumerState;
  /**
   * Whether a message that comes now can be expected to be handled. False out of the group, once the group has not answered for ten seconds, and
   * when every partition is blocked or none of its topics can be read.
   */
  readonly canHandle: boolean;
  /** Why it can't; `null` while it can. */
  readonly reason: string | null;
  /** Messages that can be read and are not handled yet, in the partitions of this consumer; `null` while it isn't known. */
  readonly lag: number | null;
  /** What fails, or stands still, the oldest first. Others may work. */
  readonly blocked: readonly BlockedPlace[];
  /**
   * What went wrong and is over, the newest first, and the last of each place: messages that were removed before anybody handled them, partitions that
   * others got, an event loop that stood still.
   */
  readonly incidents: readonly Incident[];
  readonly partitions: readonly PartitionHealth[];
}

export interface BlockedPlace {
  /** `partition payments-3`, `the group` or `the cluster`, say. */
  readonly name: string;
  readonly since: string;
  readonly reason: string;
}

/** Something that went wrong and is over. */
export interface Incident {
  /** As in {@link BlockedPlace}, or `the event loop`. */
  readonly name: string;
  readonly at: string;
  readonly reason: string;
}

export interface PartitionHealth {
  readonly topic: string;
  readonly partition: number;
  /** `waiting`: its next messages lie in a delay topic, and are not due yet. */
  readonly state: PartitionState | 'paused' | 'blocked' | 'waiting';
  /** Offset of the next message to be handled; `null` while it isn't known. */
  readonly offset: string | null;
  /** As above. Gaps of compaction and markers of transactions count. */
  readonly lag: number | null;
}

export interface HealthInputs {
  readonly state: ConsumerState;
  /** Without delay topics. */
  readonly topics: readonly string[];
  readonly partitions: readonly Partition[];
  readonly errors: OngoingErrors;
  readonly nowMs: number;
  readonly wallClockMs: number;
}

function placesOf(partition: Partition): string[] {
  return [placeOf(partition), fetchingPlaceOf(partition)];
}

function isBlocked(partition: Partition, errors: OngoingErrors): boolean {
  return placesOf(partition).some((place) => errors.isLasting(place));
}

function partitionHealth(partition: Partition, errors: OngoingErrors): PartitionHealth {
  const { topic, partition: index, state, isPaused, handledTo, readableTo } = partition;
  return {
    topic,
    partition: index,
    state: isBlocked(partition, errors) ? 'blocked' : isPaused ? 'paused' : partition.isWaiting ? 'waiting' : state,
    offset: handledTo < 0 ? null : String(handledTo),
    lag: readableTo < 0 || handledTo < 0 ? null : Math.max(0, readableTo - handledTo),
  };
}

/** Where the trouble is that keeps every new message from being handled; empty while one can be. */
function blockingPlaces(topics: readonly string[], partitions: readonly Partition[], errors: OngoingErrors): string[] {
  if (errors.isLasting(groupPlace)) return [groupPlace];
  // What lies in a delay topic is none that comes now.
  const forNew = partitions.filter(({ triesBefore }) => triesBefore === 0);
  if (forNew.length > 0 && forNew.every((each) => isBlocked(each, errors))) return forNew.flatMap(placesOf);
  const topicPlaces = topics.map(topicPlaceOf);
  return topicPlaces.every((place) => errors.isLasting(place)) ? topicPlaces : [];
}

export function healthOf({ state, topics, partitions, errors, nowMs, wallClockMs }: HealthInputs): ConsumerHealth {
  const timeOf = (atMs: number): string => new Date(wallClockMs - (nowMs - atMs)).toISOString();
  const all = partitions.map((each) => partitionHealth(each, errors));
  const stops = new Set(blockingPlaces(topics, partitions, errors));
  const canHandle = state === 'ready' && stops.size === 0;
  // Older trouble may concern others: a delay topic, say.
  const cause = errors.all.find(({ place }) => stops.has(place)) ?? errors.all[0];
  const lags = all.map(({ lag }) => lag);
  return {
    state,
    canHandle,
    reason: canHandle ? null : (cause?.reason ?? `The consumer is ${state}.`),
    lag: lags.includes(null) ? null : lags.reduce<number>((sum, lag) => sum + lag!, 0),
    blocked: errors.all.map(({ place, sinceMs, reason }) => ({ name: place, since: timeOf(sinceMs), reason })),
    incidents: errors.incidents.map(({ place, atMs, reason }) => ({ name: place, at: timeOf(atMs), reason })),
    partitions: all,
  };
}
