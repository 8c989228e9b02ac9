import { mapConcurrently } from '../model/concurrency.ts';
import type { PartitionLayout } from '../model/facts.ts';
import { type JsonBytes, jsonBytes } from '../records/entries.ts';
import { type Cluster, nameOf } from './cluster.ts';
import { type GroupCommits, type GroupProgress, progressOf } from './group-progress.ts';
import type { LogBounds } from './offsets.ts';
import { firstMessageOf } from './records.ts';
import { readWaitingKeys, type WaitingKey } from './waiting-keys.ts';

/** `null` where the group has no commit, or the partition no leader. */
export interface PartitionOffsets {
  readonly topic: string;
  readonly partition: number;
  readonly committed: bigint | null;
  readonly start: bigint | null;
  readonly end: bigint | null;
  /** With `holdKeys`, where the lag begins: the messages from the commit to here have finished, or are of waiting keys. */
  readonly unreadFrom?: bigint;
  /** With `holdKeys`, how many messages are left before `readTo`, up to which the others have finished or wait. Not every commit says so. */
  readonly backlog?: { readonly count: number; readonly readTo: number };
  readonly waitingKeys?: readonly WaitingKey[];
  /** The age of the first record of the lag, which without a commit is the log's first. 0 if there is none; `null` if it cannot be read. */
  readonly ageMs: number | null;
  /** That record. */
  readonly next?: { readonly offset: string; readonly key: JsonBytes };
}

export function readLag(
  cluster: Cluster,
  layout: readonly PartitionLayout[],
  group: GroupCommits & { readonly id: string },
  { starts, ends }: LogBounds,
): Promise<PartitionOffsets[]> {
  return mapConcurrently(layout, async (each) => {
    const [committed = null, start = null, end = null] = [group.commits, starts, ends].map((offsets) =>
      offsets.get(nameOf(each)),
    );
    const progress = progressOf(group, nameOf(each), end ?? undefined);
    const offsets = {
      ...{ topic: each.topic, partition: each.partition, committed, start, end },
      ...(progress?.held && { unreadFrom: BigInt(progress.unreadFrom) }),
      ...backlogOf(progress),
      waitingKeys: await readWaitingKeys(cluster, group.id, each, progress?.waiting ?? []),
    };
    if (start === null || end === null || (committed ?? 0n) > end) return { ...offsets, ageMs: null };
    const range = { ...each, from: Math.max(progress?.unreadFrom ?? 0, Number(start)), to: Number(end) };
    // Reading a record needs READ on the topic, and the offsets only DESCRIBE.
    const first = await firstMessageOf(cluster, range).catch(() => undefined);
    if (!first) return { ...offsets, ageMs: first === null ? 0 : null };
    return {
      ...offsets,
      ageMs: ageOf(first.timestamp),
      next: { offset: String(first.offset), key: jsonBytes(first.key) },
    };
  });
}

function backlogOf(progress: GroupProgress | null): Pick<PartitionOffsets, 'backlog'> {
  if (!progress?.held) return {};
  const { readTo, backlog } = progress.held;
  const count = progress.unreadFrom === readTo ? 0 : backlog;
  return count === undefined ? {} : { backlog: { count, readTo } };
}

/** The offsets that are left to handle in the log from `start` to `end`, apart from those of waiting keys. */
export function offsetsLeft({ committed, unreadFrom, backlog }: PartitionOffsets, start: bigint, end: bigint): number {
  const after = (offset: bigint | number | null): number => Number(end) - Math.max(Number(offset), Number(start));
  const atMost = after(unreadFrom ?? committed);
  return backlog === undefined ? atMost : Math.min(atMost, backlog.count + after(backlog.readTo));
}

/** `null` for a record without a timestamp. Never 0, which stands for no record. */
export const ageOf = (timestamp: number): number | null => (timestamp < 0 ? null : Math.max(1, Date.now() - timestamp));

/** `null` if any is unknown. */
export const oldestOf = (ages: readonly (number | null)[]): number | null =>
  ages.reduce((oldest, age) => (oldest === null || age === null ? null : Math.max(oldest, age)), 0);
