/** The two records of an operator's pause, and the rule that combines them. `../pauses.ts` explains why there are two. */
import { extensionIn } from './sections.ts';

/** What `sendonce pause` or `resume` has last asked of a topic. It is stored with the skips of the topic's partition 0. */
export interface PauseRequest {
  readonly isPaused: boolean;
  /** Whether it also applies to the group's other topics, unless they have a later request. */
  readonly isForGroup: boolean;
  /** It exceeds the time of each earlier request, even if the operators' clocks differ. */
  readonly atMs: number;
}

/** What a paused partition's own commits say. */
export interface PauseMark {
  /** The time of the latest request that the partition has obeyed. */
  readonly atMs: number;
  /** A retry topic has no pause of its own, and follows the topics whose events it retries. */
  readonly isOfRetryTopic: boolean;
}

/** The code of a blockage with the cause `paused`, if an operator and not the application has paused the partition. */
export const operatorPauseCode = 'OPERATOR';

/**
 * A request has the form of a skip at this offset, which no record has. A command that knows only skips thus keeps it when it rewrites
 * the list, and a consumer that knows only skips ignores it.
 */
export const pauseRequestOffset: number = Number.MAX_SAFE_INTEGER;

const requestPattern = new RegExp(`^sendonce skips.* ${pauseRequestOffset}:([0-3]):(\\d{1,16})`);

export function encodePauseRequest({ isPaused, isForGroup, atMs }: PauseRequest): string {
  return `${pauseRequestOffset}:${Number(isPaused) + 2 * Number(isForGroup)}:${atMs}`;
}

export function pauseRequestIn(metadata: string | null | undefined): PauseRequest | null {
  const [, flags, atMs] = requestPattern.exec(metadata ?? '') ?? [];
  if (flags === undefined) return null;
  return { isPaused: Number(flags) % 2 === 1, isForGroup: Number(flags) >= 2, atMs: Number(atMs) };
}

/** Returns the requests in the commits of a group of skips, by topic. */
export function pauseRequestsIn(
  commits: Iterable<{ readonly topic: string; readonly metadata?: string | null }>,
): Map<string, PauseRequest> {
  return new Map(
    [...commits].flatMap(({ topic, metadata }) => {
      const request = pauseRequestIn(metadata);
      return request === null ? [] : [[topic, request] as const];
    }),
  );
}

export function encodePauseMark({ atMs, isOfRetryTopic }: PauseMark): number[] {
  return [atMs, Number(isOfRetryTopic)];
}

/** Parses the mark from the metadata of the commit at offset `committed`. */
export function pauseMarkIn(metadata: string | null | undefined, committed: number): PauseMark | null {
  const [atMs, isOfRetryTopic] = extensionIn(metadata, committed).pause ?? [];
  return atMs === undefined ? null : { atMs, isOfRetryTopic: isOfRetryTopic === 1 };
}

/**
 * Returns the time that a partition's mark must have, or `null` if the partition is not paused. `topics` are those that it follows, and
 * `markedMs` is the time of its mark so far. Only a later request ends a pause, and the absence of a request never does.
 */
export function pausedAtMs(
  topics: readonly string[],
  requests: ReadonlyMap<string, PauseRequest>,
  markedMs: number | null,
): number | null {
  const forGroup = [...requests.values()].filter(({ isForGroup }) => isForGroup);
  const latest = topics.flatMap((topic) =>
    [requests.get(topic) ?? [], forGroup]
      .flat()
      .sort((one, other) => other.atMs - one.atMs)
      .slice(0, 1),
  );
  const latestMs = Math.max(0, ...latest.map(({ atMs }) => atMs));
  if (markedMs !== null && markedMs >= latestMs) return markedMs;
  return latest.some(({ isPaused }) => isPaused) ? latestMs : null;
}
