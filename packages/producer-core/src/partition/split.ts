import { type CompressionCodec, sequenceAfter, splitBatch } from '../record-batch/index.ts';
import { ProducerBatch } from './batch.ts';
import type { FlushTracker } from './flush-tracker.ts';

/**
 * Rule C11, MESSAGE_TOO_LARGE: splits a rejected batch in two, within its sequence range. Only for a batch that was definitely
 * not written, since the broker would not recognize a half as a duplicate.
 */
export function splitInTwo(
  whole: ProducerBatch,
  flushes: FlushTracker,
  codecs: readonly CompressionCodec[],
): [ProducerBatch, ProducerBatch] {
  const [firstBytes, secondBytes] = splitBatch(whole.bytes, codecs);
  const firstCount = Math.ceil(whole.recordCount / 2);
  const half = (bytes: Buffer, from: number, to: number): ProducerBatch => {
    const batch = new ProducerBatch(
      whole.partition,
      null,
      whole.createdAtMs,
      flushes.enterGroup(whole.flushGroup),
      'retrying',
    );
    batch.setBytes(bytes);
    batch.chargedBytes = bytes.length;
    batch.recordCount = to - from;
    batch.maxTimestampMs = whole.maxTimestampMs;
    batch.producerId = whole.producerId;
    batch.epoch = whole.epoch;
    batch.baseSequence = whole.baseSequence < 0 ? -1 : sequenceAfter(whole.baseSequence, from);
    batch.hasSequence = true;
    batch.attempts = whole.attempts;
    batch.left = true;
    batch.lastError = whole.lastError;
    batch.mayBeInFormerTopic = whole.mayBeInFormerTopic;
    batch.callers.inherit(whole.callers, from, to);
    return batch;
  };
  return [half(firstBytes, 0, firstCount), half(secondBytes, firstCount, whole.recordCount)];
}
