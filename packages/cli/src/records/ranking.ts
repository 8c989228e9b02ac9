/**
 * Decides which records of several partitions are the latest. Offsets order only one partition, and a producer may set any timestamp:
 *
 * - A record that has arrived between two readings is newer than all that the first one could see, whatever its timestamp.
 * - Otherwise timestamps decide, and a record counts as at least as new as those before it in its partition.
 * - A timestamp in the future says nothing about when its record came. The partitions that end with one cannot be compared with the others,
 *   so each of the two kinds gets half of the list, and neither can hide the other's new records.
 */

/** What the ranking needs of a record. */
export interface Stamped {
  readonly partition: number;
  readonly timestamp: number;
  /** The number of the reading before which it has arrived; 0 if that is unknown. */
  readonly arrival: number;
}

export interface Ranked<T> {
  readonly record: T;
  /** Whether its partition ends with a timestamp in the future. */
  readonly isAhead: boolean;
  /** Higher for a newer record of the same kind. */
  readonly recency: number;
  /** How many records follow it in its partition. */
  readonly depth: number;
}

/** Clocks that are this close count as right. */
const toleranceMs = 1_000;

/** Ranks the last records of one partition, which are given in the order of their offsets. */
export function ranked<T extends Stamped>(records: readonly T[], nowMs: number): Ranked<T>[] {
  const isFuture = ({ timestamp }: Stamped): boolean => timestamp > nowMs + toleranceMs;
  const isAhead = records.length > 0 && isFuture(records.at(-1)!);
  let newest = -1;
  return records.map((record, index) => {
    const depth = records.length - 1 - index;
    if (!isFuture(record)) newest = Math.max(newest, record.timestamp);
    return { record, isAhead, recency: isAhead ? -depth : newest, depth };
  });
}

/** Returns the latest `limit`, newest first. More candidates never bring back one that it has left out, so it can be applied step by step. */
export function latestAmong<T extends Stamped>(candidates: readonly Ranked<T>[], limit: number): Ranked<T>[] {
  const kinds = Map.groupBy(candidates.toSorted(newestFirst), ({ record, isAhead }) => `${record.arrival} ${isAhead}`);
  return [...kinds.values()]
    .flatMap((own) => own.map((each, index) => ({ each, turn: 2 * index + Number(each.isAhead) })))
    .sort((a, b) => b.each.record.arrival - a.each.record.arrival || a.turn - b.turn)
    .slice(0, limit)
    .map(({ each }) => each);
}

const newestFirst = (a: Ranked<Stamped>, b: Ranked<Stamped>): number =>
  b.recency - a.recency ||
  (a.isAhead && b.isAhead ? b.record.timestamp - a.record.timestamp : 0) ||
  b.record.partition - a.record.partition ||
  a.depth - b.depth;
