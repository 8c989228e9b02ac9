import { type Cluster, nameOf } from '../kafka/cluster.ts';
import type { Group } from '../kafka/groups.ts';
import type { PartitionOffsets } from '../kafka/lag.ts';
import { firstMessageOf, type LedRange } from '../kafka/records.ts';
import type { SurveyedTopic } from '../kafka/survey.ts';
import { reportedCauseOf } from '../model/blockage-text.ts';
import { mapConcurrently } from '../model/concurrency.ts';
import type { Position } from '../model/sightings.ts';
import { type JsonBytes, jsonBytes } from '../records/entries.ts';

/** The record at which a group stands. */
export interface Head {
  readonly position: Position;
  /** `null` also if the record cannot be read. */
  readonly key: JsonBytes;
}

/** A partition that its consumer reports as blocked, paused or waiting. */
export interface BlockedPartition extends Head {
  /** As `standstill.cause` in `health()`. */
  readonly cause: string;
  readonly code: string | null;
  readonly since: string;
  /** Only with the cause `waiting`, which is no problem: when the record is due. */
  readonly waitsUntil?: string;
}

/** Offsets that were deleted before the group committed them. They may include transaction markers. */
export interface MissedRange {
  readonly from: Position;
  readonly count: number;
}

/** Returns the first record of a range, or the range's start if that cannot be read. */
export async function headOf(cluster: Cluster, range: LedRange): Promise<Head> {
  const { topic, partition, from } = range;
  const { offset = from, key = null } = (await firstMessageOf(cluster, range).catch(() => null)) ?? {};
  return { position: { topic, partition, offset: String(offset) }, key: jsonBytes(key) };
}

export async function blockedIn(
  cluster: Cluster,
  { blockages }: Group,
  { partitions }: SurveyedTopic,
  offsets: readonly PartitionOffsets[],
): Promise<BlockedPartition[]> {
  const blocked = partitions.filter((each) => blockages.has(nameOf(each)));
  return mapConcurrently(blocked, async (layout) => {
    const { partition } = layout;
    const { cause, code, offset, sinceMs } = blockages.get(nameOf(layout))!;
    // Only a failure is known to be at a record, and not at a transaction marker or a gap.
    const to = cause === 'error' ? offset + 1 : Number(offsets.find((each) => each.partition === partition)?.end);
    const head = await headOf(cluster, { ...layout, from: offset, to });
    return { ...head, ...reportedCauseOf({ cause, code }), since: new Date(sinceMs).toISOString() };
  });
}

export function missedIn(offsets: readonly PartitionOffsets[]): MissedRange[] {
  return offsets.flatMap(({ topic, partition, committed, start }) =>
    committed !== null && start !== null && committed < start
      ? [{ from: { topic, partition, offset: String(committed) }, count: Number(start - committed) }]
      : [],
  );
}

/** The oldest record that a group has left, apart from partitions that wait on purpose. */
export interface OldestRecord extends Head {
  readonly ageMs: number | null;
}

export function oldestIn({ blockages }: Group, offsets: readonly PartitionOffsets[]): OldestRecord | null {
  const [oldest] = offsets
    .filter((each) => each.next && blockages.get(nameOf(each))?.cause !== 'waiting')
    .sort((a, b) => (b.ageMs ?? 0) - (a.ageMs ?? 0));
  if (oldest?.next === undefined) return null;
  const { topic, partition, next, ageMs } = oldest;
  return { position: { topic, partition, offset: next.offset }, key: next.key, ageMs };
}
