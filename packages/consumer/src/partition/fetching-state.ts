import type { Runtime } from '@sendonce/foundation';
import type { Leader } from '../cluster/cluster-view.ts';
import type { BatchBuffer } from './batch-buffer.ts';
import type { FetchedBatch } from './fetched-batch.ts';
import { LeaderEpochs, type Position } from './leader-epochs.ts';

/** A partition's end offsets; -1 while unknown. */
export interface Ends {
  readonly highWatermark: number;
  /** The offset up to which this consumer may read: the last stable offset with `read_committed`, and otherwise the high watermark. */
  readonly endOffset: number;
}

export const noEnds: Ends = { highWatermark: -1, endOffset: -1 };

/** Tracks how far a partition has been fetched, and what the fetch responses have shown about its log. */
export class FetchingState {
  /** Whether fetching waits until the worker asks for records: at first, and after a stalled partition's records were evicted. */
  isSuspended = true;
  readonly #buffer: BatchBuffer;
  readonly #runtime: Runtime;
  #offset = -1;
  #epochs = new LeaderEpochs(-1);
  #validatedBy: Leader | null = null;
  #truncatedAt: Position | null = null;
  #ends = noEnds;
  #firstEndOffset = -1;
  #endsAtMs = Number.NEGATIVE_INFINITY;
  #bufferedFrom = -1;
  /** The wall-clock time at which the first retry-topic batch that was dropped to free memory is due. It is fetched again then. */
  #evictedUntilMs: number | null = null;

  constructor(buffer: BatchBuffer, runtime: Runtime) {
    this.#buffer = buffer;
    this.#runtime = runtime;
  }

  get offset(): number {
    return this.#offset;
  }

  get epochs(): LeaderEpochs {
    return this.#epochs;
  }

  /** The leader whose log is known to contain the fetch position. Fetch requests carry its epoch, so that a later leader rejects them. */
  get validatedBy(): Leader | null {
    return this.#validatedBy;
  }

  /** Where the leader's log diverges from what was fetched, after a log truncation. `null` without one, and once the partition restarts. */
  get truncatedAt(): Position | null {
    return this.#truncatedAt;
  }

  get ends(): Ends {
    return this.#ends;
  }

  /** The value of `ends.endOffset` in the first fetch response since the assignment, or -1 before that response. */
  get firstEndOffset(): number {
    return this.#firstEndOffset;
  }

  /** The monotonic time at which a fetch response last reported the end offsets. */
  get endsAtMs(): number {
    return this.#endsAtMs;
  }

  /** The offset from which to fetch again if the batches that the worker has not begun to decode are discarded. */
  get bufferedFrom(): number {
    return this.#bufferedFrom;
  }

  /** The time until the retry-topic records that were evicted from memory are due, or 0. The partition is not fetched before then. */
  get evictedForMs(): number {
    return this.#evictedUntilMs === null ? 0 : Math.max(0, this.#evictedUntilMs - this.#runtime.wallClockMs());
  }

  startAt({ offset, leaderEpoch }: Position): void {
    this.#offset = offset;
    this.#epochs = new LeaderEpochs(leaderEpoch);
    this.#validatedBy = null;
    this.#truncatedAt = null;
  }

  /** Records that `leader` has the fetch position in its log. `null` means that the position has to be validated again. */
  validate(leader: Leader | null): void {
    this.#validatedBy = leader;
  }

  /** Discards the known leader epochs. Called when the leader cannot validate them, as when they belong to another log. */
  forgetEpochs(): void {
    this.#epochs = new LeaderEpochs(-1);
  }

  noteTruncation(at: Position | null): void {
    this.#truncatedAt = at;
  }

  noteEnds(ends: Ends, nowMs: number): void {
    this.#endsAtMs = nowMs;
    this.#ends = ends;
    if (this.#firstEndOffset < 0) this.#firstEndOffset = ends.endOffset;
  }

  /** Buffers fetched batches and advances the fetch offset past them. The caller must wake the worker. */
  add(batches: readonly FetchedBatch[]): void {
    if (this.#buffer.next === undefined) this.#bufferedFrom = this.#offset;
    this.#evictedUntilMs = null;
    this.#buffer.add(batches);
    for (const batch of batches) {
      this.#offset = batch.nextOffset;
      this.#epochs.add(batch.baseOffset, batch.leaderEpoch);
    }
  }

  /** Removes the next batch from the buffer. Its memory stays counted until its messages are handled. */
  dropNext(decompressedBytes: number): void {
    this.#bufferedFrom = this.#buffer.next!.nextOffset;
    this.#buffer.shift(decompressedBytes);
  }

  /** Discards the buffer, and fetches from `offset` again: at once, or in `afterMs`. */
  refetch(offset: number, afterMs?: number): void {
    this.discard();
    this.#offset = offset;
    this.#epochs.dropFrom(offset);
    if (afterMs !== undefined) this.#evictedUntilMs = this.#runtime.wallClockMs() + afterMs;
  }

  discard(): void {
    this.#buffer.clear();
    this.#evictedUntilMs = null;
  }
}
