import { readBatchHeader } from '@sendonce/kafka-protocol/record-batch';

// Messages are decoded eagerly. Lazy decoding would be slightly faster, but break copying, comparing and printing.

/** A fetched batch whose records are not decoded yet. */
export interface FetchedBatch {
  readonly bytes: Buffer;
  readonly baseOffset: number;
  /** The offset after its last record, even if compaction removed that record. */
  readonly nextOffset: number;
  /** Of the leader that appended it; -1: unknown. */
  readonly leaderEpoch: number;
  /** It has no messages to deliver: it is a transaction marker, or was aborted. */
  readonly isSkipped: boolean;
}

/** Copies bytes that are a view of a much larger allocation, which a waiting message would otherwise keep alive. */
export function withOwnMemory(bytes: Uint8Array): Buffer {
  if (bytes.buffer.byteLength <= 2 * bytes.length) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/**
 * Brokers from Kafka 4.0 reject timestamps further ahead (message.timestamp.after.max.ms), so such
 * a timestamp is not a real time.
 */
const aheadMaxMs = 3_600_000;

/**
 * The time until a batch in a retry topic is due: `delayMs` after its newest record's timestamp.
 */
export function untilDueMs({ bytes }: FetchedBatch, delayMs: number, nowMs: number): number {
  const aheadMs = readBatchHeader(bytes).maxTimestampMs - nowMs;
  return aheadMs > aheadMaxMs ? 0 : Math.max(0, aheadMs + delayMs);
}
