import { fetchingPlaceOf, groupPlace, placeOf, topicPlaceOf } from './observe/error-sources.ts';
import type { OngoingErrors } from './observe/ongoing-errors.ts';
import type { Partition, PartitionState } from './partition/partition.ts';

/**
 * - `joining`: joining the group, or the coordinator is unreachable.
 * - `ready`: a member of the group, with or without partitions.
 */
export type ConsumerState = 'joining' | 'ready' | 'closing' | 'closed';

/**
 * The consumer's health, as plain JSON that a health endpoint can return. Times are ISO 8601, in
 * UTC.
 */
export interface ConsumerHealth {
  readonly state: ConsumerState;
  /**
   * Whether a new message can be expected to be handled. False outside the group, after ten seconds
   * without a response from the coordinator, when every partition is blocked, and when none of the
   * topics can be read.
   */
  readonly canHandle: boolean;
  /** Why `canHandle` is false; otherwise `null`. */
  readonly reason: string | null;
  /**
   * Readable messages in the assigned partitions that are not handled yet; `null` while unknown.
   */
  readonly lag: number | null;
  /** Ongoing errors and stalls, oldest first. Other partitions may still be working. */
  readonly blocked: readonly BlockedPlace[];
  /**
   * The latest past incident per source, newest first: messages deleted before they were handled,
   * lost partitions, a blocked event loop.
   */
  readonly incidents: readonly Incident[];
  readonly partitions: readonly PartitionHealth[];
}

/** An ongoing error or stall, and its source. */
export interface BlockedPlace {
  /** The error source, such as `partition payments-3`, `the group` or `the cluster`. */
  readonly name: string;
  readonly since: string;
  readonly reason: string;
}

/** A problem that is over. */
export interface Incident {
  /** As in {@link BlockedPlace}, or `the event loop`. */
  readonly name: string;
  readonly at: string;
  readonly reason: string;
}

export interface PartitionHealth {
  readonly topic: string;
  readonly partition: number;
  /** `waiting`: the partition belongs to a retry topic, and its next messages are not due yet. */
  readonly state: PartitionState | 'paused' | 'blocked' | 'waiting';
  /** The offset of the next message to handle; `null` while unknown. */
  readonly offset: string | null;
  /**
   * Offsets left to handle, including compaction gaps and transaction markers; `null` while
   * unknown.
   */
  readonly lag: number | null;
}

export interface HealthInputs {
  readonly state: ConsumerState;
  /** Excludes retry topics. */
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

/** The error sources that prevent every new message from being handled; empty if one can be. */
function blockingPlaces(topics: readonly string[], partitions: readonly Partition[], errors: OngoingErrors): string[] {
  if (errors.isLasting(groupPlace)) return [groupPlace];
  // New messages do not arrive in retry topics.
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
  // An older error may be unrelated, as in a retry topic.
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
