import { hash } from 'node:crypto';
import { SendonceError } from '@sendonce/foundation';
import type { ConsumerMessage } from '../../../model/message.ts';
import type { MovedRecord } from '../../../model/moved-record.ts';
import type { OffsetRange } from '../fetch-page.ts';

// A dead letter is "open" until it is "resolved", which means replayed or discarded. A run may resolve any selection of dead letters, but
// Kafka cannot delete single records, and a group's offset can only say that everything before it is done. So each dead-letter topic has a
// compacted "resolutions topic". The transaction that replays or discards dead letters also writes two records there: a `Batch` that lists
// them, and the `Progress` of each partition. It also commits the offsets of the "replay group", by default `TOPIC.return`.
//
// Releases up to 0.12.0 could run without the resolutions topic. Such a run knows only the replay group's offset, and takes everything before it as resolved. The offset is therefore kept
// past the last resolved dead letter: such a run may then miss an open dead letter, but repeats none. If the offset is further than
// `Progress` says, such a run has moved it, and the dead letters in between count as resolved.
//
// A mirror in another cluster gets the replay group's offset, but no usable resolutions: MirrorMaker skips their topic, and a copy by hand
// names the offsets of the other cluster. The dead letters before such an offset are of "unknown state". They are listed, but a run takes
// them only if it is asked to. The first run replaces the mirrored commit, so `Progress` keeps their ranges.

/** Where a replay was written. The partition and offset are `null` if the application's own producer did not report them. */
export interface Destination {
  readonly topic: string;
  readonly partition: number | null;
  readonly offset: number | null;
  /** The group that the replay is for, or `null` if it is for every group. */
  readonly group: string | null;
  /** The ID of `topic`. Earlier releases did not record it, and brokers before Kafka 2.8 have none. */
  readonly topicId?: string | undefined;
  /** Present if the group had no committed offset in this partition when the replay was written. */
  readonly hadNoOffset?: true | undefined;
}

/**
 * What became of a dead letter. `unknown` means that a command which did not use the resolutions topic has moved past it, and so has
 * replayed it, discarded it, or copied it to the topic's end. With `isMirrored`, that command ran in another cluster, and may also have
 * left it open.
 */
export type Resolution =
  | { readonly action: 'replayed' | 'discarded'; readonly atMs: number; readonly to: Destination | null }
  | { readonly action: 'unknown'; readonly atMs: null; readonly to: null; readonly isMirrored?: true };

/** Identifies a dead letter. The timestamp distinguishes two records that had the same offset, before and after a log truncation. */
export interface LetterPosition {
  readonly partition: number;
  readonly offset: bigint | number | string;
  readonly timestamp: number;
}

/** The dead letters that one transaction resolved. */
export interface Batch {
  readonly type: 'replayed' | 'discarded';
  readonly atMs: number;
  readonly partition: number;
  readonly letters: readonly (readonly [offset: number, timestamp: number, to: Destination | null])[];
}

type Span = readonly [from: number, to: number];

export interface PartitionProgress {
  readonly partition: number;
  /** The replay group's offset. */
  readonly committed: number;
  /** The offset before which every dead letter is resolved. */
  readonly openFrom: number;
  /** The offset ranges that were resolved only by moving the replay group's offset, without a record in the resolutions topic. */
  readonly passed: readonly Span[];
  /**
   * The ranges of `passed` that come from an offset which a mirror has copied. Only the original cluster has recorded what became of
   * their dead letters. Absent if there are none.
   */
  readonly mirrored?: readonly Span[];
}

interface Progress {
  readonly type: 'progress';
  readonly groupId: string;
  /** A random number, by which a transaction recognises its own record when it reads the topic back. */
  readonly nonce: number;
  readonly partitions: readonly PartitionProgress[];
}

/** The JSON value of a record in the resolutions topic. `topicId` is the dead-letter topic's; brokers before Kafka 2.8 have none. */
type Entry = (Batch | Progress) & { readonly topicId?: string | undefined };

interface RecordedLetter {
  readonly partition: number;
  readonly offset: number;
  readonly history: Resolution[];
}

const letterName = (partition: number, offset: number, timestamp: number): string =>
  `${partition}:${offset}:${timestamp}`;
const longestTopicName = 249;
const tombstonesPerTransaction = 10;
const unknown: Resolution = { action: 'unknown', atMs: null, to: null };
const ofUnknownState: Resolution = { ...unknown, isMirrored: true };

const isIn = (spans: readonly Span[] | undefined, { offset }: LetterPosition): boolean =>
  spans?.some(([from, to]) => from <= Number(offset) && Number(offset) < to) ?? false;

/**
 * Returns the name of a dead-letter topic's resolutions topic. The leading underscores keep it out of the pattern subscriptions and reports
 * of every release.
 */
export function resolutionsTopicOf(topic: string): string {
  const name = `__sendonce-resolutions.${topic}`;
  if (name.length <= longestTopicName) return name;
  return name.slice(0, longestTopicName - 16) + hash('sha256', topic, 'hex').slice(0, 16);
}

/** Tracks which dead letters of a topic are resolved, and builds the records that store this. A recreated topic needs a new instance. */
export class Resolutions {
  readonly topicId: string | undefined;
  readonly #topic: string;
  readonly #groupId: string;
  /** The stored batches, by the key of their record in the resolutions topic. */
  readonly #batches = new Map<string, Batch>();
  /** Each dead letter's recorded resolutions, oldest first, by `letterName`. It has several if it was replayed again for another group. */
  readonly #letters = new Map<string, RecordedLetter>();
  /** The entries of `#letters` that count as open, until another resolution of them is read. */
  readonly #reopened = new Set<RecordedLetter>();
  /**
   * The offsets that occur in `#letters`, in any partition. A dead letter at another offset has no entry there, which saves decoding it for
   * its timestamp.
   */
  readonly #offsets = new Set<number>();
  /** The last stored progress of each replay group, by group ID. */
  readonly #stored = new Map<string, readonly PartitionProgress[]>();
  #ranges: readonly OffsetRange[] = [];
  #progress: readonly PartitionProgress[] = [];
  #opensUnknown = false;

  constructor(topic: string, topicId: string | undefined, groupId: string) {
    this.topicId = topicId;
    this.#topic = resolutionsTopicOf(topic);
    this.#groupId = groupId;
  }

  /** Returns what became of a dead letter, or `null` while it is open. */
  of(letter: LetterPosition): Resolution | null {
    const recorded = this.#recorded(letter);
    if (recorded) return this.#reopened.has(recorded) ? null : recorded.history.at(-1)!;
    if (this.isUnknown(letter)) return this.#opensUnknown ? null : ofUnknownState;
    return isIn(this.#progress[letter.partition]?.passed, letter) ? unknown : null;
  }

  /** Whether a dead letter is of unknown state, because only another cluster has recorded what became of it. */
  isUnknown(letter: LetterPosition): boolean {
    return isIn(this.#progress[letter.partition]?.mirrored, letter) && this.#recorded(letter) === undefined;
  }

  /** Makes this object treat the dead letters of unknown state as open. Nothing is stored. */
  openUnknown(): void {
    this.#opensUnknown = true;
  }

  /** The ranges of offsets in which dead letters may be of unknown state. */
  get unknownRanges(): OffsetRange[] {
    return this.#ranges.flatMap((range) => {
      const { mirrored = [] } = this.#progress[range.partition]!;
      return mirrored.map(([from, to]) => ({ ...range, from: Math.max(range.from, from), to }));
    });
  }

  /** Returns where a dead letter has been replayed to, oldest first. */
  destinationsOf(letter: LetterPosition): Destination[] {
    return this.#recorded(letter)?.history.flatMap(({ to }) => to ?? []) ?? [];
  }

  /** The destinations of all recorded replays. */
  get destinations(): Destination[] {
    return [...this.#letters.values()].flatMap(({ history }) => history.flatMap(({ to }) => to ?? []));
  }

  /** Makes this object treat a recorded dead letter as open if `isVoid` holds for each of its resolutions. Nothing is stored. */
  reopen(isVoid: (resolution: Resolution) => boolean): void {
    for (const recorded of this.#letters.values()) if (recorded.history.every(isVoid)) this.#reopened.add(recorded);
  }

  /** The progress of each partition, indexed by partition number. */
  get progress(): readonly PartitionProgress[] {
    return this.#progress;
  }

  /** For each partition, the range of offsets in which dead letters may still be open. */
  get openRanges(): OffsetRange[] {
    const starts = this.#progress.map(({ openFrom }) => openFrom);
    for (const { partition, offset } of this.#reopened) starts[partition] = Math.min(offset, starts[partition] ?? 0);
    if (this.#opensUnknown)
      for (const { partition, from } of this.unknownRanges) starts[partition] = Math.min(from, starts[partition]!);
    return this.#ranges.map((range) => ({ ...range, from: Math.max(range.from, starts[range.partition]!) }));
  }

  /** A value that changes whenever more dead letters are resolved. */
  get version(): string {
    return JSON.stringify([this.topicId, this.#letters.size, this.#progress]);
  }

  /**
   * Applies the next records of the resolutions topic. A deleted record stays in the log until Kafka compacts it, so one that cannot be read
   * is an error only if no later tombstone has its key.
   */
  async readAll(pages: AsyncIterable<readonly ConsumerMessage[]>): Promise<void> {
    const errors = new Map<string, unknown>();
    for await (const page of pages) {
      for (const record of page) {
        if (record.value === null) errors.delete(String(record.key));
        try {
          this.read(record);
        } catch (error) {
          errors.set(String(record.key), error);
        }
      }
    }
    for (const error of errors.values()) throw error;
  }

  /** Applies the next record of the resolutions topic. Record types that a later release adds are ignored. */
  read({ key, value, offset }: ConsumerMessage): void {
    if (value === null) return void this.#batches.delete(String(key));
    try {
      const entry: Entry = JSON.parse(String(value));
      if (entry.topicId !== undefined && entry.topicId !== this.topicId) return;
      if (entry.type === 'progress') this.#stored.set(entry.groupId, [...entry.partitions]);
      if (entry.type !== 'replayed' && entry.type !== 'discarded') return;
      this.#batches.set(String(key), entry);
      for (const [at, timestamp, to] of entry.letters) {
        this.#offsets.add(at);
        const name = letterName(entry.partition, at, timestamp);
        const recorded = this.#letters.get(name) ?? { partition: entry.partition, offset: at, history: [] };
        recorded.history.push({ action: entry.type, atMs: entry.atMs, to });
        this.#letters.set(name, recorded);
        this.#reopened.delete(recorded);
      }
    } catch (cause) {
      const what = `Offset ${offset} of topic "${this.#topic}" is not a resolution. Delete its key, and let nothing else write there.`;
      throw new SendonceError(what, { code: 'UNREADABLE', cause });
    }
  }

  /**
   * Recomputes the progress from the dead-letter topic's current offset ranges and the replay group's committed offsets, by partition.
   * `mirroredPartitions` are those whose offset a mirror has copied.
   */
  update(
    ranges: readonly OffsetRange[],
    offsets: ReadonlyMap<number, number>,
    mirroredPartitions: readonly number[] = [],
  ): void {
    this.#ranges = ranges;
    // Without a topic ID, the stored progress may belong to a deleted topic of the same name. Deleting a topic also deletes the offsets
    // that groups have committed in it, so the progress is then trusted only if the group has offsets.
    const stored = this.topicId === undefined && offsets.size === 0 ? [] : [...this.#stored];
    this.#progress = ranges.map(({ partition, from, to }) => {
      // An offset past the log's end comes from a log that was since truncated or deleted, so it counts as 0.
      const inLog = (offset = 0): number => (offset > to ? 0 : offset);
      const all = stored.flatMap(([, partitions]) => partitions[partition] ?? []);
      const recorded = inLog(new Map(stored).get(this.#groupId)?.[partition]?.committed);
      const committed = Math.max(recorded, inLog(offsets.get(partition)));
      const current = (spans: readonly Span[]): Span[] =>
        [...new Map(spans.map((span) => [String(span), span])).values()]
          .filter(([start, end]) => inLog(end) > Math.max(start, from))
          .sort(([one], [other]) => one - other);
      const passed = current([...all.flatMap((each) => each.passed), [recorded, committed]]);
      const newlyMirrored: Span[] = mirroredPartitions.includes(partition) ? [[recorded, committed]] : [];
      const mirrored = current([...all.flatMap((each) => each.mirrored ?? []), ...newlyMirrored]);
      let openFrom = Math.max(from, ...all.map((each) => inLog(each.openFrom)));
      for (const [start, end] of passed) if (start <= openFrom) openFrom = Math.max(openFrom, end);
      return { partition, committed, openFrom, passed, ...(mirrored.length > 0 && { mirrored }) };
    });
  }

  progressRecord(partitions: readonly PartitionProgress[], nonce: number): MovedRecord {
    const groupId = this.#groupId;
    return this.#record(`${this.topicId ?? ''} group ${groupId}`, { type: 'progress', groupId, nonce, partitions });
  }

  /** Returns the record that stores `batch`, and tombstones for a few earlier batches whose dead letters Kafka has deleted. */
  batchRecords(batch: Batch): MovedRecord[] {
    const [offset, timestamp, to] = batch.letters[0]!;
    const name = letterName(batch.partition, offset, timestamp);
    // A repeated replay needs a key of its own. Otherwise compaction would remove the earlier batch, which may list other dead letters too.
    const suffix = this.#letters.has(name) ? ` for ${to?.group}` : '';
    const tombstones = [...this.#batches]
      .filter(([, { partition, letters }]) => letters.at(-1)![0] < (this.#ranges[partition]?.from ?? 0))
      .slice(0, tombstonesPerTransaction)
      .map(([key]) => this.#record(key, null));
    return [this.#record(`${this.topicId ?? ''} ${name}${suffix}`, batch), ...tombstones];
  }

  #recorded(letter: LetterPosition): RecordedLetter | undefined {
    const at = Number(letter.offset);
    return this.#offsets.has(at) ? this.#letters.get(letterName(letter.partition, at, letter.timestamp)) : undefined;
  }

  #record(key: string, entry: Entry | null): MovedRecord {
    const value = entry && Buffer.from(JSON.stringify({ ...entry, topicId: this.topicId }));
    return { topic: this.#topic, partition: 0, key: Buffer.from(key), value, headers: [] };
  }
}
