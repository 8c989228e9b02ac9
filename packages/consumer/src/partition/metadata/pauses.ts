/** How an operator's pause is stored: as the command's request, and as a mark in the consumer's commits. `../pauses.ts` explains why. */
import { extensionIn } from './sections.ts';

/** What `sendonce pause` or `resume` has last asked of a topic. It is stored beside the `sendonce skip` entries of its partition 0. */
export interface PauseRequest {
  readonly isPaused: boolean;
  /** Whether the request also pauses or resumes the group's other topics, except those that have a later request. */
  readonly isForGroup: boolean;
  /** When the request was made. The command makes it later than every earlier request, even if the operators' clocks differ. */
  readonly atMs: number;
}

/** The record of an operator's pause in a partition's own commits. It confirms the pause to the command, and tells the next owner of it. */
export interface PauseMark {
  /** The `atMs` of the latest request that the paused partition has taken into account. Only a later request can resume it. */
  readonly atMs: number;
  /** Whether the partition is in a retry topic, which is paused for as long as any topic whose events it retries is. */
  readonly isOfRetryTopic: boolean;
}

/** The code of a blockage with the cause `paused`, if an operator and not the application has paused the partition. */
export const operatorPauseCode = 'OPERATOR';

/**
 * A pause request is stored like a `sendonce skip` of this offset, which no record has. The command of an earlier release, which knows only
 * skips, thus keeps it when it rewrites the list, and such a release's consumer ignores it.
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

/** Returns each topic's pause or resume request, from the commits of `GROUP.sendonce-skips`, the group in which the command stores them. */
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

/** Parses the record of an operator's pause from the metadata of the commit at offset `committed`. Returns `null` if it has none. */
export function pauseMarkIn(metadata: string | null | undefined, committed: number): PauseMark | null {
  const [atMs, isOfRetryTopic] = extensionIn(metadata, committed).pause ?? [];
  return atMs === undefined ? null : { atMs, isOfRetryTopic: isOfRetryTopic === 1 };
}

/**
 * Decides whether an operator has paused a partition, which is so if any of `topics` is paused: its own, or for a retry topic the
 * consumer's main topics. Returns the request time that its commits must record, or `null` if it is not paused. `markedMs` is the time that
 * they record so far, if any. Only a later request to resume ends that pause, since Kafka may have expired the request that began it.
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
