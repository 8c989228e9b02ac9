import type { Runtime } from '@sendonce/kafka-protocol/common';
import type {
  CommitCount,
  ConcurrentDedupCheckpoint,
  EffectOffset,
  MessageDeduplicator,
} from '../model/deduplicator.ts';
import type { ConcurrentProgress } from '../partition/commit-state.ts';
import type { Partition } from '../partition/partition.ts';
import { namespaceTag, type Reading, readerOf, recordStored } from '../partition/reading.ts';
import { isOfLaterOwner, lostFrom } from './stored-start.ts';

interface Dependencies {
  readonly dedup: MessageDeduplicator<object, object>;
  readonly groupId: string;
  readonly runtime: Runtime;
}

/** Handled messages whose offset is not stored yet. */
interface Unstored {
  readonly firstOffset: number;
  readonly processedFrom: number | null;
  readonly nextOffset: number;
  readonly reader: string;
  /** As it is once they are stored. */
  readonly reading: Reading;
}

/**
 * Stores the offset of a partition with `concurrency`: that of its oldest unfinished message, in checkpoints only. It lasts through seeks,
 * and until the partition starts from the stored offset again.
 *
 * The reading counts an offset before it is stored. After a loss none is stored any more, so the row is behind the group's commit, and
 * this consumer or the next owner rewinds.
 */
export class ConcurrentOffsets implements ConcurrentProgress {
  readonly keys: ConcurrentDedupCheckpoint;
  lostFrom: number | null = null;
  readonly #partition: Partition;
  readonly #deps: Dependencies;
  readonly #namespace: string;
  /** The reading as of the last stored checkpoint. */
  #confirmed: Reading;
  #unstored: Unstored[] = [];
  #counted: { readonly reading: Reading; to: number; processedFrom: number | null } | null = null;
  #next: Promise<void> | null = null;
  #lastEnded: Promise<unknown> = Promise.resolve();

  constructor(partition: Partition, deps: Dependencies) {
    const { reading, concurrent } = partition.commits;
    this.#partition = partition;
    this.#deps = deps;
    this.#namespace = namespaceTag(deps.dedup.namespace);
    this.#confirmed = { ...reading! };
    this.keys = concurrent?.keys ?? deps.dedup.createConcurrentCheckpoint!();
    this.keys.restart(BigInt(reading!.startOffset));
  }

  get expectedOffset(): number {
    // A checkpoint whose outcome is unknown may have moved the row back.
    return this.#unstored.reduce((least, { firstOffset }) => Math.min(least, firstOffset), this.#confirmed.storedTo);
  }

  noteProcessed(offset: number): void {
    const counted = this.#current();
    counted.processedFrom = Math.min(offset, counted.processedFrom ?? offset);
  }

  count(): void {
    const { handling, fetching } = this.#partition;
    const counted = this.#current();
    const { reading, to: firstOffset } = counted;
    const nextOffset = handling.handledTo;
    if (nextOffset <= firstOffset) return;
    // After a move back, duplicates may be the work of an owner that died before its checkpoint.
    const from = counted.processedFrom ?? (firstOffset < (reading.movedBack?.to ?? 0) ? firstOffset : nextOffset);
    const range = { firstOffset, nextOffset, processedFrom: from < nextOffset ? from : null };
    if (range.processedFrom !== null) counted.processedFrom = null;
    counted.to = nextOffset;
    recordStored(reading, { ...range, storedBy: reading.ordinal }, this.#namespace, this.#deps.runtime);
    const reader = readerOf(reading, this.#deps.groupId, fetching.epochs.before(nextOffset));
    this.#unstored.push({ ...range, reader, reading: { ...reading } });
  }

  store(): Promise<void> {
    this.#next ??= this.#lastEnded.then(() => {
      this.#next = null;
      return this.#storeCounted();
    });
    this.#lastEnded = this.#next.catch(() => {});
    return this.#next;
  }

  startCounting(previous: CommitCount | null): Promise<boolean> {
    const { topic, partition, topicId = null } = this.#partition;
    const mayReplace = (row: EffectOffset | null): boolean => this.#mayReplace(row, this.expectedOffset);
    const starting = this.#lastEnded.then(
      () => this.keys.startCounting?.({ topic, partition, topicId }, previous, mayReplace) ?? false,
    );
    this.#lastEnded = starting.catch(() => {});
    return starting;
  }

  /** Whether the row is neither a later owner's, nor behind what it is known to have reached. */
  #mayReplace(row: EffectOffset | null, expected: number): boolean {
    const { commits } = this.#partition;
    const { groupId } = this.#deps;
    if (commits.concurrent !== this) return false;
    if (row === null) return expected === 0;
    return (
      !isOfLaterOwner(row, commits.reading!, groupId) && lostFrom(row, this.#confirmed, expected, groupId) === null
    );
  }

  /** Skipped messages count like any others. */
  interrupt(): void {}

  #current(): { readonly reading: Reading; to: number; processedFrom: number | null } {
    const reading = this.#partition.commits.reading!;
    if (this.#counted?.reading !== reading) this.#counted = { reading, to: reading.startOffset, processedFrom: null };
    return this.#counted;
  }

  async #storeCounted(): Promise<void> {
    const { topic, partition, topicId = null, commits } = this.#partition;
    if (this.lostFrom !== null || commits.concurrent !== this) return;
    const ranges = [...this.#unstored];
    const last = ranges.at(-1);
    const expected = this.expectedOffset;
    const processed = ranges.flatMap(({ processedFrom }) => processedFrom ?? []);
    // Duplicates after a seek back do not lower the offset that earlier messages have reached.
    const furthest = ranges.findLast(({ nextOffset }) => nextOffset === last!.reading.storedTo) ?? last;
    const offset = furthest && {
      topic,
      partition,
      topicId,
      reader: furthest.reader,
      nextOffset: BigInt(furthest.nextOffset),
      processedFrom: processed.length === 0 ? null : BigInt(Math.min(...processed)),
      expectedOffset: expected > 0 ? BigInt(expected) : undefined,
    };
    const result = await this.keys.store(offset ?? null, (row) => this.#mayReplace(row, expected));
    if (result.lostFrom !== null) this.lostFrom = Number(result.lostFrom);
    if (!result.isStored) return;
    this.#confirmed = last!.reading;
    this.#unstored = this.#unstored.slice(ranges.length);
  }
}
