import { type RecordBatchHeader, readBatchHeader, sequenceAfter } from '@sendonce/kafka-protocol/record-batch';
import type { SpareBuffers } from './spare-buffers.ts';

/** A stored batch: its immutable bytes and parsed header. */
export class LogBatch {
  readonly header: RecordBatchHeader;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly lastSequence: number;
  /** The leader's wall-clock append time. Kept outside the bytes, as in Kafka's time index. */
  readonly appendedMs: number;
  /** When compaction may remove the batch's tombstones or marker; null until a compaction has seen them. */
  readonly deleteHorizonMs: number | null;
  readonly #bytes: Buffer;
  /** The pool that gets the buffer back once no log holds the batch; `null` leaves it to the garbage collector. */
  #spares: SpareBuffers | null;
  #logs = 0;

  /** `bytes` must be validated and have their base offset set. `spares` is the pool that they came from. */
  constructor(
    bytes: Buffer,
    appendedMs: number,
    spares: SpareBuffers | null = null,
    deleteHorizonMs: number | null = null,
  ) {
    const header = readBatchHeader(bytes);
    this.#bytes = bytes;
    this.#spares = spares;
    this.header = header;
    this.baseOffset = Number(header.baseOffset);
    this.lastOffset = this.baseOffset + header.lastOffsetDelta;
    this.lastSequence = lastSequenceOf(header);
    this.appendedMs = appendedMs;
    this.deleteHorizonMs = deleteHorizonMs;
  }

  /** A reader may keep the bytes, so the buffer is never recycled after this. */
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

  /** Adds a reference: replicas share batches. */
  retain(): void {
    this.#logs++;
  }

  /** Drops a reference. If a log never calls this, the buffer is garbage collected instead of recycled. */
  release(): void {
    if (--this.#logs === 0) this.#spares?.release(this.#bytes);
  }
}

/** The sequence number of a batch's last record; -1 where the batch has none. */
export function lastSequenceOf({ baseSequence, lastOffsetDelta }: RecordBatchHeader): number {
  return baseSequence < 0 ? -1 : sequenceAfter(baseSequence, lastOffsetDelta);
}

/** Whether a batch comes from an idempotent producer. Brokers treat any negative ID as none. */
export function hasProducerId({ producerId }: RecordBatchHeader): boolean {
  return producerId >= 0n;
}
