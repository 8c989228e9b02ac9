import { type RecordBatchHeader, readBatchHeader, sequenceAfter } from '@sendonce/producer-core/record-batch';
import type { SpareBuffers } from './spare-buffers.ts';

/** A batch as it lies in a log: its bytes, never changed again, and the header fields that the broker works with. */
export class LogBatch {
  readonly header: RecordBatchHeader;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly lastSequence: number;
  /** When the leader appended it, by its wall clock. Kept beside the bytes, as Kafka does in its time index. */
  readonly appendedMs: number;
  readonly #bytes: Buffer;
  /** Where its buffer goes when no log has it any more. `null`: it is left to the engine. */
  #spares: SpareBuffers | null;
  #logs = 0;

  /** `bytes` must have passed `findBatchFault`, and their place in the log must be written. `spares`: who made them. */
  constructor(bytes: Buffer, appendedMs: number, spares: SpareBuffers | null = null) {
    const header = readBatchHeader(bytes);
    this.#bytes = bytes;
    this.#spares = spares;
    this.header = header;
    this.baseOffset = Number(header.baseOffset);
    this.lastOffset = this.baseOffset + header.lastOffsetDelta;
    this.lastSequence = lastSequenceOf(header);
    this.appendedMs = appendedMs;
  }

  /** A reader may keep them for ever, so their buffer is never used again. */
  get bytes(): Buffer {
    this.#spares = null;
    return this.#bytes;
  }

  get nextOffset(): number {
    return this.lastOffset + 1;
  }

  get sizeBytes(): number {
    return this.#bytes.length;
  }

  /** Replicas share a batch: one more log has it. */
  retain(): void {
    this.#logs++;
  }

  /** A log has deleted it. One that loses it in another way need not say so: the engine frees the buffer then. */
  release(): void {
    if (--this.#logs === 0) this.#spares?.release(this.#bytes);
  }
}

/** The sequence number of a batch's last record; -1 where the batch has none. */
export function lastSequenceOf({ baseSequence, lastOffsetDelta }: RecordBatchHeader): number {
  return baseSequence < 0 ? -1 : sequenceAfter(baseSequence, lastOffsetDelta);
}

/** Whether a batch comes from an idempotent producer. Brokers take every negative id for none. */
export function hasProducerId({ producerId }: RecordBatchHeader): boolean {
  return producerId >= 0n;
}
