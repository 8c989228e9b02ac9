import { hash } from 'node:crypto';
import { SendonceError } from '@sendonce/kafka-protocol/common';
import type { ConsumerMessage } from '../../model/message.ts';
import type { MovedRecord } from '../../model/moved-record.ts';
import type { OffsetRange } from '../fetch-page.ts';

// Earlier releases know only the replay group's offset, and take everything before it as resolved. It is therefore kept past the last
// resolved dead letter: they may miss an open one, but repeat none. Where it is further than recorded, one of them has moved it.

/** Where a replay went. A producer of the application's own may not report the position. */
export interface Destination {
  readonly topic: string;
  readonly partition: number | null;
  readonly offset: number | null;
  /** `null` for every group. */
  readonly group: string | null;
}

/** What became of a dead letter. `unknown`: a run that kept no record has replayed it, discarded it, or copied it to the topic's end. */
export type Resolution =
  | { readonly action: 'replayed' | 'discarded'; readonly atMs: number; readonly to: Destination | null }
  | { readonly action: 'unknown'; readonly atMs: null; readonly to: null };

/** The timestamp distinguishes records that had the same offset, before and after a log truncation. */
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

export interface PartitionProgress {
  readonly partition: number;
  /** The replay group's offset. */
  readonly committed: number;
  /** Everything before it is resolved. */
  readonly openFrom: number;
  /** What runs that kept no record have passed. */
  readonly passed: readonly (readonly [from: number, to: number])[];
}

interface Progress {
  readonly type: 'progress';
  readonly groupId: string;
  /** Random, so that a transaction recognises its own record. */
  readonly nonce: number;
  readonly partitions: readonly PartitionProgress[];
}

/** A record's JSON value. Brokers before Kafka 2.8 have no topic IDs. */
type Entry = (Batch | Progress) & { readonly topicId?: string | undefined };

const longestTopicName = 249;
const tombstonesPerTransaction = 10;
const unknown: Resolution = { action: 'unknown', atMs: null, to: null };

/** The underscores keep it out of every release's pattern subscriptions and reports. */
export function resolutionsTopicOf(topic: string): string {
  const name = `__sendonce-resolutions.${topic}`;
  if (name.length <= longestTopicName) return name;
  return name.slice(0, longestTopicName - 16) + hash('sha256', topic, 'hex').slice(0, 16);
}

/** What is resolved in one incarnation of a dead-letter topic, and the records that store it. */
export class Resolutions {
  readonly topicId: string | undefined;
  readonly #topic: string;
  readonly #groupId: string;
  /** By record key. */
  readonly #batches = new Map<string, Batch>();
  readonly #letters = new Map<string, Resolution>();
  /** Those of `#letters`, in any partition. Others need no timestamp, for which a dead letter must be decoded. */
  readonly #offsets = new Set<number>();
  /** By replay group. */
  readonly #stored = new Map<string, readonly PartitionProgress[]>();
  #ranges: readonly OffsetRange[] = [];
  #progress: readonly PartitionProgress[] = [];

  constructor(topic: string, topicId: string | undefined, groupId: string) {
    this.topicId = topicId;
    this.#topic = resolutionsTopicOf(topic);
    this.#groupId = groupId;
  }

  /** `null` while the dead letter is open. */
  of(letter: LetterPosition): Resolution | null {
    const { partition } = letter;
    const at = Number(letter.offset);
    const recorded = this.#offsets.has(at) && this.#letters.get(`${partition}:${at}:${letter.timestamp}`);
    if (recorded) return recorded;
    return this.#progress[partition]?.passed.some(([from, to]) => from <= at && at < to) ? unknown : null;
  }

  /** By partition. */
  get progress(): readonly PartitionProgress[] {
    return this.#progress;
  }

  /** By partition, the offsets among which dead letters may be open. */
  get openRanges(): OffsetRange[] {
    return this.#ranges.map((range) => ({ ...range, from: this.#progress[range.partition]!.openFrom }));
  }

  /** Changes whenever more is resolved. */
  get version(): string {
    return JSON.stringify([this.topicId, this.#letters.size, this.#progress]);
  }

  /** Takes the next record of the resolutions topic. Types that a later release adds are ignored. */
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
        this.#letters.set(`${entry.partition}:${at}:${timestamp}`, { action: entry.type, atMs: entry.atMs, to });
      }
    } catch (cause) {
      const what = `Offset ${offset} of topic "${this.#topic}" is not a resolution. Delete its key, and let nothing else write there.`;
      throw new SendonceError(what, { code: 'UNREADABLE', cause });
    }
  }

  /** Takes what the dead-letter topic holds now, and the replay group's offsets by partition. */
  update(ranges: readonly OffsetRange[], offsets: ReadonlyMap<number, number>): void {
    this.#ranges = ranges;
    // Without a topic ID, only the offsets, which Kafka deletes with a topic, show that it is still the same.
    const stored = this.topicId === undefined && offsets.size === 0 ? [] : [...this.#stored];
    this.#progress = ranges.map(({ partition, from, to }) => {
      // An offset past the end is from a log that was truncated or deleted.
      const inLog = (offset = 0): number => (offset > to ? 0 : offset);
      const all = stored.flatMap(([, partitions]) => partitions[partition] ?? []);
      const recorded = inLog(new Map(stored).get(this.#groupId)?.[partition]?.committed);
      const committed = Math.max(recorded, inLog(offsets.get(partition)));
      const spans = [...all.flatMap((each) => each.passed), [recorded, committed] as const];
      const passed = [...new Map(spans.map((span) => [String(span), span])).values()]
        .filter(([start, end]) => inLog(end) > Math.max(start, from))
        .sort(([one], [other]) => one - other);
      let openFrom = Math.max(from, ...all.map((each) => inLog(each.openFrom)));
      for (const [start, end] of passed) if (start <= openFrom) openFrom = Math.max(openFrom, end);
      return { partition, committed, openFrom, passed };
    });
  }

  progressRecord(partitions: readonly PartitionProgress[], nonce: number): MovedRecord {
    const groupId = this.#groupId;
    return this.#record(`${this.topicId ?? ''} group ${groupId}`, { type: 'progress', groupId, nonce, partitions });
  }

  /** With tombstones for some batches whose dead letters Kafka has deleted. */
  batchRecords(batch: Batch): MovedRecord[] {
    const [offset, timestamp] = batch.letters[0]!;
    const tombstones = [...this.#batches]
      .filter(([, { partition, letters }]) => letters.at(-1)![0] < (this.#ranges[partition]?.from ?? 0))
      .slice(0, tombstonesPerTransaction)
      .map(([key]) => this.#record(key, null));
    return [this.#record(`${this.topicId ?? ''} ${batch.partition}:${offset}:${timestamp}`, batch), ...tombstones];
  }

  #record(key: string, entry: Entry | null): MovedRecord {
    const value = entry && Buffer.from(JSON.stringify({ ...entry, topicId: this.topicId }));
    return { topic: this.#topic, partition: 0, key: Buffer.from(key), value, headers: [] };
  }
}
