import { type Cluster, nameOf } from './cluster.ts';
import { offsetsAt, timestamps } from './offsets.ts';
import { type LedRange, pagesOf } from './records.ts';

/** Beyond this many offsets in a topic, its messages are not counted. */
export const maxCounted = 200_000;

export const offsetsIn = (ranges: readonly LedRange[]): number =>
  ranges.reduce((sum, { from, to }) => sum + to - from, 0);

interface Counted {
  readonly topicId: string | undefined;
  readonly from: number;
  readonly to: number;
  readonly count: number;
}

/** The last count of each partition, so that a repeated report reads only what is new. */
const lastCounts = new WeakMap<Cluster, Map<string, Counted>>();

/** The committed messages of a range. Its offsets would also count transaction markers and aborted records. */
export async function countMessages(cluster: Cluster, range: LedRange, topicId: string | undefined): Promise<number> {
  if (range.from >= range.to) return 0;
  const known = lastCounts.get(cluster) ?? new Map<string, Counted>();
  lastCounts.set(cluster, known);
  const stable = (await offsetsAt(cluster, [range], timestamps.latest, true)).get(nameOf(range));
  const to = Math.min(range.to, Number(stable ?? range.to));
  const last = known.get(nameOf(range));
  const isValid = last !== undefined && last.topicId === topicId && last.from === range.from && last.to <= to;
  let count = isValid ? last.count : 0;
  for await (const { messages } of pagesOf(cluster, { ...range, from: isValid ? last.to : range.from, to }))
    count += messages.length;
  known.set(nameOf(range), { topicId, from: range.from, to, count });
  return count;
}
