import { readBatchHeader } from '@sendonce/kafka-protocol/record-batch';

// A batch's records are decoded into plain message objects. Decoding each field lazily would be slightly faster, but would break copying,
// comparing and printing a message.

/**
 * A fetched batch whose records are not decoded yet. It is a class, because V8 may decide to allocate a literal's objects in the old
 * generation once many have waited in a buffer. Handled batches would then keep their responses in memory until a full collection.
 */
export class FetchedBatch {
  readonly bytes: Buffer;
  readonly baseOffset: number;
  /** The offset after its last record, even if compaction removed that record. */
  readonly nextOffset: number;
  /** The epoch of the leader that appended the batch, or -1 if it is unknown. */
  readonly leaderEpoch: number;
  /** Whether the batch has no messages to deliver, because it is a transaction marker or belongs to an aborted transaction. */
  readonly isSkipped: boolean;

  constructor(bytes: Buffer, baseOffset: number, nextOffset: number, leaderEpoch: number, isSkipped: boolean) {
    this.bytes = bytes;
    this.baseOffset = baseOffset;
    this.nextOffset = nextOffset;
    this.leaderEpoch = leaderEpoch;
    this.isSkipped = isSkipped;
  }
}

/** Copies `bytes` if they are a view of a much larger allocation, so that a waiting message does not keep all of it alive. */
export function withOwnMemory(bytes: Uint8Array): Buffer {
  if (bytes.buffer.byteLength <= 2 * bytes.length) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/**
 * A retry-topic record whose timestamp is further in the future than this is due at once, since the timestamp must be wrong. Brokers from
 * Kafka 4.0 reject such timestamps (message.timestamp.after.max.ms).
 */
const aheadMaxMs = 3_600_000;

/**
 * The time until a retry topic's batch is due, `delayMs` after its newest timestamp. It is 0 if that timestamp is implausibly far ahead.
 */
export function untilDueMs({ bytes }: FetchedBatch, delayMs: number, nowMs: number): number {
  const aheadMs = readBatchHeader(bytes).maxTimestampMs - nowMs;
  return aheadMs > aheadMaxMs ? 0 : Math.max(0, aheadMs + delayMs);
}
