import type { Resolutions } from '@sendonce/consumer/operations';
import type { Cluster } from '../kafka/cluster.ts';
import { maxCounted, offsetsIn } from '../kafka/counts.ts';
import { type LedRange, pagesOf } from '../kafka/records.ts';
import { Copies, type FirstLetter } from '../records/copies.ts';

/** The unresolved dead letters of a topic, and which of them are copies. */
export interface Tally {
  readonly letters: number;
  readonly events: number;
  /** The first dead letter of each copy's event, by the copy's `PARTITION:OFFSET`. */
  readonly firsts: ReadonlyMap<string, FirstLetter>;
}

/** A tally that a later report can continue. */
interface Progress {
  /** Changes when dead letters are resolved or expire, which may turn a copy into the first of its event. */
  readonly version: string;
  readonly copies: Copies;
  readonly firsts: Map<string, FirstLetter>;
  /** By partition, the offset up to which it has been read. */
  readonly ends: Map<number, number>;
  letters: number;
}

/** By topic. The page repeats its reports, and each then reads only what is new. */
const lastProgress = new WeakMap<Cluster, Map<string, Promise<Progress | null>>>();

/** `ranges` are the topic's open ranges. Resolves with `null` if they hold too many offsets. */
export async function tallyOf(
  cluster: Cluster,
  topic: string,
  ranges: readonly LedRange[],
  resolutions: Resolutions,
): Promise<Tally | null> {
  if (offsetsIn(ranges) > maxCounted) return null;
  const known = lastProgress.get(cluster) ?? new Map<string, Promise<Progress | null>>();
  lastProgress.set(cluster, known);
  // Reports take turns, or two of them would add the same dead letters.
  const reading = Promise.resolve(known.get(topic)).then((last) => continued(cluster, ranges, resolutions, last));
  known.set(
    topic,
    reading.catch(() => null),
  );
  const { letters, copies, firsts } = await reading;
  return { letters, events: letters - copies.count, firsts };
}

async function continued(
  cluster: Cluster,
  ranges: readonly LedRange[],
  resolutions: Resolutions,
  last: Progress | null | undefined,
): Promise<Progress> {
  const version = `${resolutions.version} ${ranges.map(({ from }) => from)}`;
  const isValid = last?.version === version && ranges.every(({ partition, to }) => last.ends.get(partition)! <= to);
  const progress = isValid ? last : { version, copies: new Copies(), firsts: new Map(), ends: new Map(), letters: 0 };
  for (const range of ranges) {
    for await (const { messages } of pagesOf(cluster, {
      ...range,
      from: progress.ends.get(range.partition) ?? range.from,
    }))
      for (const letter of messages.filter((each) => resolutions.of(each) === null)) {
        progress.letters++;
        const first = progress.copies.add(letter, resolutions.isUnknown(letter) ? 'unknown' : 'open');
        if (first !== null) progress.firsts.set(`${letter.partition}:${letter.offset}`, first);
      }
    progress.ends.set(range.partition, range.to);
  }
  return progress;
}
