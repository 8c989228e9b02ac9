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
  const runs = runsOf(whole);
  const second = runs.splice(Math.ceil(runs.length / 2)).flat();
  const first = runs.flat();
  const [firstBytes, secondBytes] = splitBatch(whole.bytes, codecs, first.length);
  return [partOf(whole, first, 0, firstBytes, flushes), partOf(whole, second, first.length, secondBytes, flushes)];
}

/** The indexes of these records, and of all that share a run with one of them. */
export function withTheirRuns(batch: ProducerBatch, indexes: readonly number[]): Set<number> {
  const named = new Set(indexes);
  return new Set(runsOf(batch).flatMap((run) => (run.some((index) => named.has(index)) ? run : [])));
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

/** A record outside any run is a run of one. */
function runsOf(batch: ProducerBatch): number[][] {
  const runs: number[][] = [];
  for (const index of indexesOf(batch)) {
    if (batch.followers?.has(index)) runs.at(-1)!.push(index);
    else runs.push([index]);
  }
  return runs;
}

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
    batch.wasSent = true;
  }
  batch.recordCount = indexes.length;
  batch.followers = new Set(indexes.flatMap((index, position) => (whole.followers?.has(index) ? position : [])));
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
