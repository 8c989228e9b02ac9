import { readBatchHeader } from '@sendonce/producer-core/record-batch';
import type { FetchedBatch } from './fetched-batch.ts';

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
