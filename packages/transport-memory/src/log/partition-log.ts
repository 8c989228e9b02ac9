import type { LogBatch } from './log-batch.ts';

interface Segment {
  readonly baseOffset: number;
  readonly batches: LogBatch[];
  sizeBytes: number;
}

interface LeaderEpochStart {
  readonly leaderEpoch: number;
  readonly startOffset: number;
}

export interface RetentionLimits {
  /** Old segments are deleted as long as this many bytes remain. Infinity: never. */
  readonly retentionBytes: number;
  /** Segments whose newest record is older than this are deleted. Infinity: never. */
  readonly retentionMs: number;
}

/**
 * One replica's log: batches in segments, and the start offset of each leader epoch.
 *
 * As in Kafka, it is unbounded unless the topic has retention.
 */
export class PartitionLog {
  readonly #segmentBytes: number;
  readonly #firstOffset: number;
  #segments: Segment[];
  #epochs: LeaderEpochStart[] = [];
  #logStartOffset: number;
  #logEndOffset: number;
  #sizeBytes = 0;

  constructor({ segmentBytes, firstOffset }: { readonly segmentBytes: number; readonly firstOffset: number }) {
    this.#segmentBytes = segmentBytes;
    this.#firstOffset = firstOffset;
    this.#logStartOffset = firstOffset;
    this.#logEndOffset = firstOffset;
    this.#segments = [{ baseOffset: firstOffset, batches: [], sizeBytes: 0 }];
  }

  /** First offset that can be read. */
  get logStartOffset(): number {
    return this.#logStartOffset;
  }

  /** The offset that the next record gets. */
  get logEndOffset(): number {
    return this.#logEndOffset;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get segmentBaseOffsets(): number[] {
    return this.#segments.map((segment) => segment.baseOffset);
  }

  /** The epoch of the last batch; -1 in an empty log. */
  get latestLeaderEpoch(): number {
    return this.#epochs[this.#epochs.length - 1]?.leaderEpoch ?? -1;
  }

  /** Whether a batch of this size starts a new segment. */
  rollsFor(sizeBytes: number): boolean {
    const active = this.#segments[this.#segments.length - 1]!;
    return active.batches.length > 0 && active.sizeBytes + sizeBytes > this.#segmentBytes;
  }

  append(batch: LogBatch): void {
    if (batch.baseOffset !== this.#logEndOffset) {
      throw new Error(
        `Cannot append a batch at offset ${batch.baseOffset}: the log end offset is ${this.#logEndOffset}`,
      );
    }
    if (this.rollsFor(batch.sizeBytes)) {
      this.#segments.push({ baseOffset: batch.baseOffset, batches: [], sizeBytes: 0 });
    }
    const active = this.#segments[this.#segments.length - 1]!;
    batch.retain();
    active.batches.push(batch);
    active.sizeBytes += batch.sizeBytes;
    this.#sizeBytes += batch.sizeBytes;
    this.#logEndOffset = batch.nextOffset;
    if (batch.header.partitionLeaderEpoch > this.latestLeaderEpoch) {
      this.#epochs.push({ leaderEpoch: batch.header.partitionLeaderEpoch, startOffset: batch.baseOffset });
    }
  }

  /** Batches in offset order, from the one that holds `offset`. */
  *batchesFrom(offset: number): Generator<LogBatch, void, undefined> {
    for (let at = this.#segmentIndexOf(offset); at < this.#segments.length; at++) {
      const { batches } = this.#segments[at]!;
      for (let index = firstEndingAtOrAfter(batches, offset); index < batches.length; index++) yield batches[index]!;
    }
  }

  /** Every batch that holds a record which can still be read. */
  batches(): Generator<LogBatch, void, undefined> {
    return this.batchesFrom(this.#logStartOffset);
  }

  /** At most `count` of the last batches that hold a record which can still be read, oldest first. */
  newestBatches(count: number): LogBatch[] {
    const newest: LogBatch[] = [];
    for (let at = this.#segments.length - 1; at >= 0 && newest.length < count; at--)
      newest.unshift(...this.#segments[at]!.batches.slice(newest.length - count));
    return newest.filter(({ nextOffset }) => nextOffset > this.#logStartOffset);
  }

  /**
   * Returns the largest epoch that is at most `leaderEpoch`, and its end offset: where the logs diverge
   * (OffsetsForLeaderEpoch).
   */
  endOfEpoch(leaderEpoch: number): { readonly leaderEpoch: number; readonly endOffset: number } {
    let found = -1;
    for (const start of this.#epochs) {
      if (start.leaderEpoch > leaderEpoch) return { leaderEpoch: found, endOffset: start.startOffset };
      found = start.leaderEpoch;
    }
    return { leaderEpoch: found, endOffset: this.#logEndOffset };
  }

  /** Removes every batch that ends at or after `offset`; returns them, oldest first. */
  truncateTo(offset: number): LogBatch[] {
    const removed: LogBatch[] = [];
    while (this.#segments.length > 0) {
      const segment = this.#segments[this.#segments.length - 1]!;
      const keep = firstEndingAtOrAfter(segment.batches, offset);
      const gone = segment.batches.splice(keep);
      for (const batch of gone) {
        segment.sizeBytes -= batch.sizeBytes;
        this.#sizeBytes -= batch.sizeBytes;
      }
      removed.unshift(...gone);
      if (segment.batches.length > 0 || this.#segments.length === 1) break;
      this.#segments.pop();
    }
    const last = this.#segments[this.#segments.length - 1]!;
    const lastBatch = last.batches[last.batches.length - 1];
    if (lastBatch === undefined) this.#restartAt(Math.max(Math.min(offset, this.#logEndOffset), this.#firstOffset));
    else this.#logEndOffset = lastBatch.nextOffset;
    this.#logStartOffset = Math.min(this.#logStartOffset, this.#logEndOffset);
    this.#epochs = this.#epochs.filter((start) => start.startOffset < this.#logEndOffset);
    return removed;
  }

  /** Empties the log and restarts it at `offset`, for a follower that is behind the leader's log start. */
  restartAt(offset: number): void {
    this.#restartAt(offset);
    this.#logStartOffset = offset;
    this.#epochs = [];
  }

  /** Moves the log start to `offset` and drops the segments that lie before it. */
  deleteBefore(offset: number): void {
    if (offset <= this.#logStartOffset) return;
    this.#logStartOffset = Math.min(offset, this.#logEndOffset);
    while (this.#segments.length > 1 && this.#segments[1]!.baseOffset <= this.#logStartOffset) {
      const [segment] = this.#segments.splice(0, 1);
      this.#sizeBytes -= segment!.sizeBytes;
      for (const batch of segment!.batches) batch.release();
    }
    this.#epochs = epochsFrom(this.#epochs, this.#logStartOffset);
  }

  /** The log start offset after retention; at most `upTo`, and never inside the active segment. */
  retainedFrom({ retentionBytes, retentionMs }: RetentionLimits, nowMs: number, upTo: number): number {
    let sizeBytes = this.#sizeBytes;
    let from = this.#logStartOffset;
    const isTooOld = ({ header }: LogBatch): boolean => nowMs - header.maxTimestampMs > retentionMs;
    for (let at = 0; at + 1 < this.#segments.length; at++) {
      const segment = this.#segments[at]!;
      const nextBaseOffset = this.#segments[at + 1]!.baseOffset;
      sizeBytes -= segment.sizeBytes;
      const goes = sizeBytes >= retentionBytes || segment.batches.every(isTooOld);
      if (!goes || nextBaseOffset > upTo) break;
      from = nextBaseOffset;
    }
    return from;
  }

  #restartAt(offset: number): void {
    this.#segments = [{ baseOffset: offset, batches: [], sizeBytes: 0 }];
    this.#sizeBytes = 0;
    this.#logEndOffset = offset;
  }

  #segmentIndexOf(offset: number): number {
    let low = 0;
    let high = this.#segments.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#segments[middle]!.baseOffset <= offset) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

function firstEndingAtOrAfter(batches: readonly LogBatch[], offset: number): number {
  let low = 0;
  let high = batches.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (batches[middle]!.lastOffset >= offset) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Keeps the epoch that contains `offset`, starting there, and all later ones. */
function epochsFrom(epochs: readonly LeaderEpochStart[], offset: number): LeaderEpochStart[] {
  const kept = epochs.filter((_, index) => (epochs[index + 1]?.startOffset ?? Number.POSITIVE_INFINITY) > offset);
  return kept.map(({ leaderEpoch, startOffset }) => ({ leaderEpoch, startOffset: Math.max(startOffset, offset) }));
}
