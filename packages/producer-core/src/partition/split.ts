import {
  type CompressionCodec,
  readBatchHeader,
  selectRecords,
  sequenceAfter,
  splitBatch,
} from '@sendonce/kafka-protocol/record-batch';
import { ProducerBatch } from './batch.ts';
import type { FlushTracker } from './flush-tracker.ts';

// Rule C11: a rejected batch is split within its sequence range. Only one that was definitely not written, since the broker would
// not recognize a part as a duplicate.

export function splitInTwo(
  whole: ProducerBatch,
  flushes: FlushTracker,
  codecs: readonly CompressionCodec[],
): [ProducerBatch, ProducerBatch] {
  const [firstBytes, secondBytes] = splitBatch(whole.bytes, codecs);
  const first = indexesOf(whole);
  const second = first.splice(Math.ceil(whole.recordCount / 2));
  return [partOf(whole, first, 0, firstBytes, flushes), partOf(whole, second, first.length, secondBytes, flushes)];
}

/**
 * Separates some, but not all, records as invalid. They get the end of the sequence range and are never sent, so the valid ones
 * follow the previous batch without a gap.
 */
export function splitOffInvalid(
  whole: ProducerBatch,
  invalid: ReadonlySet<number>,
  flushes: FlushTracker,
  codecs: readonly CompressionCodec[],
): [valid: ProducerBatch, invalid: ProducerBatch] {
  const kept = indexesOf(whole).filter((index) => !invalid.has(index));
  const dropped = indexesOf(whole).filter((index) => invalid.has(index));
  return [
    partOf(whole, kept, 0, selectRecords(whole.bytes, kept, codecs), flushes),
    partOf(whole, dropped, kept.length, null, flushes),
  ];
}

const indexesOf = ({ recordCount }: ProducerBatch): number[] =>
  Array.from({ length: recordCount }, (_, index) => index);

/** The whole's records at `indexes`, numbered from `from` within its sequence range. */
function partOf(
  whole: ProducerBatch,
  indexes: readonly number[],
  from: number,
  bytes: Buffer | null,
  flushes: FlushTracker,
): ProducerBatch {
  const flushGroup = flushes.enterGroup(whole.flushGroup);
  const batch = new ProducerBatch(whole.partition, null, whole.createdAtMs, flushGroup, 'retrying');
  if (bytes !== null) {
    batch.setBytes(bytes);
    batch.chargedBytes = bytes.length;
    batch.maxTimestampMs = readBatchHeader(bytes).maxTimestampMs;
    batch.left = true;
  }
  batch.recordCount = indexes.length;
  batch.producerId = whole.producerId;
  batch.epoch = whole.epoch;
  batch.baseSequence = whole.baseSequence < 0 ? -1 : sequenceAfter(whole.baseSequence, from);
  batch.hasSequence = true;
  batch.attempts = whole.attempts;
  batch.lastError = whole.lastError;
  batch.mayBeInFormerTopic = whole.mayBeInFormerTopic;
  batch.callers.inherit(whole.callers, indexes);
  return batch;
}
