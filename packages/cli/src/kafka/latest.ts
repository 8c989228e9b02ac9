/**
 * Finds the latest records of a topic at a cost that does not depend on its size. Offsets only approximate a count of records, since
 * transaction markers, aborted records and compaction use them up too. So a short stretch at the end of each partition is read first, and a
 * longer one before it only where that has given too few.
 *
 * Each partition is merged into the result as soon as it is read, so the memory does not depend on the number of partitions either.
 */
import type { ConsumerMessage } from '@sendonce/consumer';
import { mapConcurrently } from '../model/concurrency.ts';
import { Arrivals } from '../records/arrivals.ts';
import { latestAmong, type Ranked, ranked, type Stamped } from '../records/ranking.ts';
import type { LedRange } from './records.ts';

/** How many further offsets are read in a partition whose end has too few records. */
const longStretch = 2_000;

export interface LatestReader<T> {
  /** Passes the messages of a range to `take`, in the order of their offsets. Resolves with whether it could read them all. */
  read(range: LedRange, take: (message: ConsumerMessage) => void): Promise<boolean>;
  /** Returns what is kept of a message, which is a view of a whole fetch response. */
  convert(message: ConsumerMessage): T;
  /** What earlier readings of the topic have shown. */
  readonly arrivals?: Arrivals | undefined;
}

interface Entry<T> extends Stamped {
  readonly offset: number;
  readonly item: T;
}

/** Returns up to `limit` records of one topic, oldest first. */
export async function latestMessagesOf<T>(
  ranges: readonly LedRange[],
  limit: number,
  { read, convert, arrivals = new Arrivals() }: LatestReader<T>,
): Promise<{ readonly latest: T[]; readonly hasOlder: boolean }> {
  const nowMs = Date.now();
  const ends = new Map<number, number>();
  let latest: Ranked<Entry<T>>[] = [];
  let count = 0;
  let hasUnread = false;
  await mapConcurrently(ranges, async (range) => {
    let entries: Entry<T>[] = [];
    let to = range.to;
    let isRead = true;
    // With one transaction for each record, every second offset is a marker.
    for (const stretch of [2 * limit, longStretch]) {
      if (!isRead || to === range.from || entries.length >= limit) break;
      const from = Math.max(range.from, to - stretch);
      const taken: Entry<T>[] = [];
      isRead = await read({ ...range, from, to }, (message) => {
        const place = { partition: range.partition, offset: Number(message.offset) };
        const arrival = arrivals.of(place, range.to);
        count++;
        if (taken.push({ ...place, arrival, timestamp: message.timestamp, item: convert(message) }) > limit)
          taken.shift();
      });
      entries = [...taken, ...entries];
      to = from;
    }
    if (isRead) ends.set(range.partition, range.to);
    hasUnread ||= to > range.from;
    latest = latestAmong([...latest, ...ranked(entries, nowMs)], limit);
  });
  const entries = latest.map(({ record }) => record).reverse();
  arrivals.advance(ends, entries);
  return { latest: entries.map(({ item }) => item), hasOlder: count > limit || hasUnread };
}
