/** What a group's commit says about a partition, beyond its offset. With `holdKeys`, that offset stays at the oldest waiting message. */
import {
  type Crashes,
  crashesIn,
  dueTimesIn,
  type HeldKey,
  type HeldKeys,
  heldKeyFinder,
  heldKeysIn,
} from '@sendonce/consumer/operations';
import { notYet } from '../model/blockage-text.ts';
import type { Offsets } from './offsets.ts';

export interface GroupCommits {
  readonly commits: Offsets;
  /** By `topic-partition`. */
  readonly metadata: ReadonlyMap<string, string>;
}

export interface GroupProgress {
  readonly committed: number;
  /** The first offset that is neither finished nor of a waiting key. */
  readonly unreadFrom: number;
  readonly held: HeldKeys | null;
  /** The keys whose first message has failed and waits for a retry, by offset. */
  readonly waiting: readonly (HeldKey & { readonly code: string; readonly waitsUntil?: string })[];
  readonly crashes: Crashes | null;
}

interface KeyedOffset {
  readonly key: Buffer | null;
  readonly offset: bigint;
}

/** `null` without a commit. One beyond the log's `end` is from a topic that was truncated or deleted, and counts as none. */
export function progressOf(
  { commits, metadata }: GroupCommits,
  partitionName: string,
  end: bigint | undefined,
): GroupProgress | null {
  const committed = Number(commits.get(partitionName) ?? -1);
  const isInLog = (offset: number): boolean => end === undefined || offset <= end;
  if (committed < 0 || !isInLog(committed)) return null;
  const reported = heldKeysIn(metadata.get(partitionName), committed);
  const held = reported !== null && isInLog(reported.readTo) ? reported : null;
  const dueTimes = dueTimesIn(metadata.get(partitionName), committed);
  // A consumer that was killed leaves its waits in the commit, so one that is over does not count.
  const waitOf = ({ code, offset }: HeldKey): { waitsUntil?: string } => {
    const until = new Date(dueTimes.get(offset) ?? 0);
    return code === notYet && until.getTime() > Date.now() ? { waitsUntil: until.toISOString() } : {};
  };
  return {
    committed,
    unreadFrom: held?.keys.find(({ code }) => code === null)?.offset ?? held?.readTo ?? committed,
    held,
    waiting: (held?.keys ?? []).flatMap((key) => (key.code === null ? [] : { ...key, code: key.code, ...waitOf(key) })),
    crashes: crashesIn(metadata.get(partitionName), committed),
  };
}

/** The first unfinished message of the record's key, unless that is after the record. */
export function heldKeyOf(progress: GroupProgress | null, record: KeyedOffset): HeldKey | undefined {
  return progress?.held ? heldKeyFinder(progress.held)(record) : undefined;
}

export function hasFinished(progress: GroupProgress | null, record: KeyedOffset): boolean {
  if (progress === null) return false;
  if (record.offset < progress.committed) return true;
  return record.offset < (progress.held?.readTo ?? 0) && heldKeyOf(progress, record) === undefined;
}

/** How often the process has certainly ended while the message ran alone. The commit also counts a run that may still succeed. */
export function crashesAt(progress: GroupProgress | null, offset: number): number {
  return (progress?.crashes?.byOffset.get(offset) ?? 1) - 1;
}
