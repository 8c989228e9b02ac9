/**
 * Finds the latest records of a topic at a cost that does not depend on its size. Offsets only approximate a count of records, since
 * transaction markers, aborted records and compaction use them up too. So a short stretch at the end of each partition is read first, and a
 * longer one before it only where that has given too few.
 *
 * Partitions are merged by time. A producer may set any timestamp, so a record counts as at least as new as those before it in its partition.
 */
import type { ConsumerMessage } from '@sendonce/consumer';
import { nameOf } from './cluster.ts';
import type { LedRange } from './records.ts';

/** How many further offsets are read in a partition whose end has too few records. */
const longStretch = 2_000;

export interface LatestReader<T> {
  /** Passes the messages of each range to `take`, in the order of their offsets. */
  read(ranges: readonly LedRange[], take: (message: ConsumerMessage) => void): Promise<void>;
  /** Returns what is kept of a message, which is a view of a whole fetch response. */
  convert(message: ConsumerMessage): T;
}

interface Entry<T> {
  readonly timestamp: number;
  readonly item: T;
}

/**
 * Returns up to `limit` records, oldest first.
 *
 * @limit Command: `sendonce tail` merges partitions by their records' timestamps. If producers set old timestamps, it can leave out a
 * partition's new events in favour of another's. Raise `--limit`.
 */
export async function latestMessagesOf<T>(
  ranges: readonly LedRange[],
  limit: number,
  { read, convert }: LatestReader<T>,
): Promise<{ readonly latest: T[]; readonly hasOlder: boolean }> {
  const ends = ranges.map((range) => ({ range, readFrom: range.to, entries: [] as Entry<T>[] }));
  let count = 0;
  // With one transaction for each record, every second offset is a marker.
  for (const stretch of [2 * limit, longStretch]) {
    const open = ends.filter(({ range, readFrom, entries }) => readFrom > range.from && entries.length < limit);
    const parts = open.map(({ range, readFrom }) => ({
      ...range,
      from: Math.max(range.from, readFrom - stretch),
      to: readFrom,
    }));
    const taken = new Map(parts.map((part) => [nameOf(part), [] as Entry<T>[]]));
    await read(parts, (message) => {
      const own = taken.get(nameOf(message))!;
      count++;
      if (own.push({ timestamp: message.timestamp, item: convert(message) }) > limit) own.shift();
    });
    for (const [index, end] of open.entries()) {
      end.entries.unshift(...taken.get(nameOf(end.range))!);
      end.readFrom = parts[index]!.from;
    }
  }
  const merged = ends.flatMap(({ entries }) => neverDecreasing(entries)).sort((a, b) => a.timestamp - b.timestamp);
  return {
    latest: merged.slice(-limit).map(({ item }) => item),
    hasOlder: count > limit || ends.some(({ range, readFrom }) => readFrom > range.from),
  };
}

function neverDecreasing<T>(entries: readonly Entry<T>[]): Entry<T>[] {
  let newest = -1;
  return entries.map(({ timestamp, item }) => {
    newest = Math.max(newest, timestamp);
    return { timestamp: newest, item };
  });
}
