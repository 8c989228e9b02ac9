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

/** When a new segment starts. */
export interface SegmentLimits {
  readonly segmentBytes: number;
  readonly segmentMs: number;
}

/**
 * One replica's log: batches in segments, and the start offset of each leader epoch.
 *
 * As in Kafka, it is unbounded unless the topic has retention. Compaction leaves gaps between batches.
 */
export class PartitionLog {
  limits: SegmentLimits;
  /** Offsets below this one have been compacted. */
  compactedUpTo: number;
  readonly #firstOffset: number;
  #segments: Segment[];
  #epochs: LeaderEpochStart[] = [];
  #logStartOffset: number;
  #logEndOffset: number;
  #sizeBytes = 0;

  constructor(limits: SegmentLimits, firstOffset: number) {
    this.limits = limits;
    this.compactedUpTo = firstOffset;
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

  get batchCount(): number {
    return this.#segments.reduce((count, { batches }) => count + batches.length, 0);
  }

  get segmentBaseOffsets(): number[] {
    return this.#segments.map((segment) => segment.baseOffset);
  }

  /** The epoch of the last batch; -1 in an empty log. */
  get latestLeaderEpoch(): number {
    return this.#epochs[this.#epochs.length - 1]?.leaderEpoch ?? -1;
  }

  /** The first offset of the segment that is appended to. */
  get activeBaseOffset(): number {
    return this.#segments[this.#segments.length - 1]!.baseOffset;
  }

  /** Whether the batch starts a new segment. */
  rollsFor({ sizeBytes, appendedMs }: LogBatch): boolean {
    const active = this.#segments[this.#segments.length - 1]!;
    const [first] = active.batches;
    if (first === undefined) return false;
    const { segmentBytes, segmentMs } = this.limits;
    return active.sizeBytes + sizeBytes > segmentBytes || appendedMs - first.appendedMs > segmentMs;
  }

  /** Starts a new segment, unless the active one is empty. */
  roll(): void {
    if (this.activeBaseOffset < this.#logEndOffset)
      this.#segments.push({ baseOffset: this.#logEndOffset, batches: [], sizeBytes: 0 });
  }

  append(batch: LogBatch): void {
    const followsGap = batch.baseOffset > this.#logEndOffset && batch.baseOffset <= this.compactedUpTo;
    if (batch.baseOffset !== this.#logEndOffset && !followsGap) {
      throw new Error(
        `Cannot append a batch at offset ${batch.baseOffset}: the log end offset is ${this.#logEndOffset}`,
      );
    }
    if (this.rollsFor(batch)) this.roll();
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
    this.compactedUpTo = Math.min(this.compactedUpTo, this.#logEndOffset);
    this.#epochs = this.#epochs.filter((start) => start.startOffset < this.#logEndOffset);
    return removed;
  }

  /** Empties the log and restarts it at `offset`, for a follower that is behind the leader's log start. */
  restartAt(offset: number): void {
    this.#restartAt(offset);
    this.#logStartOffset = offset;
    this.compactedUpTo = offset;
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

  /** Applies the result of a compaction: each of these batches is replaced, or removed if null. */
  replace(replacements: ReadonlyMap<LogBatch, LogBatch | null>): void {
    for (const [batch, replacement] of replacements) {
      replacement?.retain();
      batch.release();
      this.compactedUpTo = Math.max(this.compactedUpTo, batch.nextOffset);
    }
    const segments = this.#segments.map(({ baseOffset, batches: before }) => {
      const batches = before.flatMap((batch) => (replacements.has(batch) ? (replacements.get(batch) ?? []) : batch));
      return { baseOffset, batches, sizeBytes: batches.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) };
    });
    this.#segments = segments.filter((segment) => segment.batches.length > 0 || segment === segments.at(-1));
    this.#sizeBytes = segments.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /** Whether the log has batches and all are older than `retentionMs`. */
  hasExpired(retentionMs: number, nowMs: number): boolean {
    for (const batch of this.batches()) if (!isOlderThan(batch, retentionMs, nowMs)) return false;
    return this.#logStartOffset < this.#logEndOffset;
  }

  /** The log start offset after retention; at most `upTo`, and never inside the active segment. */
  retainedFrom({ retentionBytes, retentionMs }: RetentionLimits, nowMs: number, upTo: number): number {
    let sizeBytes = this.#sizeBytes;
    let from = this.#logStartOffset;
    const isTooOld = (batch: LogBatch): boolean => isOlderThan(batch, retentionMs, nowMs);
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

/** By its newest record's timestamp or, if it has none, by the time of its append. */
export function isOlderThan({ header, appendedMs }: LogBatch, ageMs: number, nowMs: number): boolean {
  return nowMs - (header.maxTimestampMs < 0 ? appendedMs : header.maxTimestampMs) > ageMs;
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
