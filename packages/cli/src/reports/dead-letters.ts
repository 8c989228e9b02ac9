import type { ConsumerMessage } from '@sendonce/consumer';
import type { Resolutions } from '@sendonce/consumer/operations';
import { SendonceError } from '@sendonce/foundation';
import { type Cluster, nameOf } from '../kafka/cluster.ts';
import type { LogBounds, Offsets } from '../kafka/offsets.ts';
import { type LedRange, pagesOf } from '../kafka/records.ts';
import { resolutionsOf } from '../kafka/resolutions.ts';
import { type PartitionLayout, partitionsOf } from '../model/facts.ts';
import type { RecordedCall } from '../model/sightings.ts';
import type { FirstLetter } from '../records/copies.ts';
import { type DeadLetter, deadLetterOf, type JsonBytes } from '../records/entries.ts';
import { messageTypeOf, type TypePlaces } from '../records/event-type.ts';
import { filterOf } from '../records/filter.ts';
import { callsOfLetters } from './dead-letter-calls.ts';
import { type Tally, tallyOf } from './dead-letter-copies.ts';
import { Gaps, type Sources } from './sources.ts';

/** An entry of `dead-letters list --json`, without headers, and with its value only if that was asked for. */
export type ListedDeadLetter = Omit<DeadLetter, 'value' | 'headers'> & {
  /** Present if only another cluster has recorded whether the dead letter is resolved. */
  readonly state?: 'unknown';
  readonly value?: JsonBytes;
  readonly calls?: readonly RecordedCall[];
  readonly type: string | null;
  /** Present if the dead letter is known to be a copy. */
  readonly copyOf?: FirstLetter;
};

export interface Cursor {
  readonly partition: number;
  readonly offset: number;
}

export interface DeadLetterOptions {
  readonly limit: number;
  readonly from?: Cursor | undefined;
  readonly code?: string | undefined;
  readonly group?: string | undefined;
  readonly showsValues?: boolean | undefined;
  readonly typePlaces?: TypePlaces | undefined;
}

export interface DeadLetterPage {
  readonly messages: readonly ListedDeadLetter[];
  /** Where the next page starts; `null` after the last. */
  readonly next: Cursor | null;
}

export interface CountedDeadLetterPage extends DeadLetterPage {
  /** The counts of the whole topic, whatever the filters; `null` if it is too large to count. */
  readonly total: Pick<Tally, 'letters' | 'events'> | null;
}

/** The dead letters that are open or of unknown state, by partition and offset. */
export async function deadLettersOf(
  sources: Sources,
  topic: string,
  options: DeadLetterOptions,
): Promise<CountedDeadLetterPage> {
  const cluster = await sources.kafka();
  const layout = (await cluster.topics([topic])).flatMap(partitionsOf);
  if (layout.length === 0)
    throw new SendonceError(`Topic ${topic} does not exist, or this user may not describe it.`, {
      code: 'TOPIC_UNKNOWN',
    });
  const resolutions = await resolutionsOf(cluster, topic);
  resolutions.openUnknown();
  const letters: ConsumerMessage[] = [];
  const ranges = openRangesOf(resolutions, layout);
  const page = await readDeadLetters(
    cluster,
    ranges,
    resolutions,
    { ...options, typePlaces: sources.session.config?.typePlaces },
    (each) => letters.push(each),
  );
  const tally = await tallyOf(cluster, topic, ranges, resolutions);
  // The status, which the page shows above, reports a database that cannot be read.
  const calls = await callsOfLetters(sources, letters, new Gaps());
  return {
    ...page,
    messages: page.messages.map((each, index) => {
      const copyOf = tally?.firsts.get(`${each.partition}:${each.offset}`);
      return { ...each, ...(calls[index]?.length && { calls: calls[index] }), ...(copyOf && { copyOf }) };
    }),
    total: tally && { letters: tally.letters, events: tally.events },
  };
}

export function openRangesOf({ openRanges }: Resolutions, layout: readonly PartitionLayout[]): LedRange[] {
  return openRanges.flatMap((range) => (layout[range.partition] ? { ...layout[range.partition]!, ...range } : []));
}

/** What a group has not committed, in the partitions that have a leader. */
export function rangesAfter(commits: Offsets, layout: readonly PartitionLayout[], bounds: LogBounds): LedRange[] {
  return layout.flatMap((each) => {
    const [committed = 0n, start, end] = [commits, bounds.starts, bounds.ends].map((all) => all.get(nameOf(each)));
    if (start === undefined || end === undefined) return [];
    // An offset past the end is from a deleted topic of the same name.
    return [{ ...each, from: Number(committed > end || committed < start ? start : committed), to: Number(end) }];
  });
}

export async function readDeadLetters(
  cluster: Cluster,
  ranges: readonly LedRange[],
  resolutions: Resolutions,
  { limit, code, group, from = { partition: 0, offset: 0 }, showsValues, typePlaces }: DeadLetterOptions,
  onListed?: (letter: ConsumerMessage) => void,
): Promise<DeadLetterPage> {
  const messages: ListedDeadLetter[] = [];
  const isWanted = filterOf({ code, group });
  for (const range of ranges.filter(({ partition }) => partition >= from.partition)) {
    const rest = { ...range, from: Math.max(range.from, range.partition === from.partition ? from.offset : 0) };
    for await (const page of pagesOf(cluster, rest, { maxBytes: 262_144 }))
      for (const message of page.messages.filter((each) => isWanted(each) && resolutions.of(each) === null)) {
        if (messages.length === limit)
          return { messages, next: { partition: message.partition, offset: Number(message.offset) } };
        onListed?.(message);
        const { value, headers, ...entry } = deadLetterOf(message);
        messages.push({
          ...entry,
          ...(showsValues && { value }),
          ...(resolutions.isUnknown(message) && { state: 'unknown' }),
          type: messageTypeOf(message, typePlaces, showsValues),
        });
      }
  }
  return { messages, next: null };
}
