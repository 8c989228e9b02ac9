import {
  batchHeaderBytes,
  batchLengthOverheadBytes,
  type RecordBatchHeader,
  readBatchHeader,
  recordBatchMagic,
} from '@sendonce/producer-core/record-batch';
import type { FetchedBatch } from '../partition/fetched-batch.ts';

export interface AbortedTransaction {
  readonly producerId: bigint;
  readonly firstOffset: bigint;
}

/** In a control record's key: version, then type. */
const abortMarker = 0;
/** Behind the record's length, attributes, two deltas and the key's length, a byte each in a marker. */
const markerTypeAt = batchHeaderBytes + 5 + 2;

/** Compaction may have left a marker's batch without its record. */
function endsInAbort(records: Buffer, at: number, { recordCount }: RecordBatchHeader): boolean {
  return (
    recordCount > 0 && records.length >= at + markerTypeAt + 2 && records.readInt16BE(at + markerTypeAt) === abortMarker
  );
}

/**
 * Cuts what was fetched into batches, and says which are silent: markers of transactions, and the records of those that were aborted (rule
 * H6). The last batch may be cut off by the broker: it comes again.
 *
 * `named` are the transactions that were aborted, as the answer names them. One of them lasts from its first offset to its marker.
 */
export function splitBatches(records: Buffer, named: readonly AbortedTransaction[]): FetchedBatch[] {
  // Kafka names them in the order of their first offsets. Not every broker that speaks its protocol does.
  const aborted = named.toSorted((one, other) => Number(one.firstOffset - other.firstOffset));
  const batches: FetchedBatch[] = [];
  const open = new Set<bigint>();
  let nextAborted = 0;
  for (let at = 0; records.length - at >= batchHeaderBytes; ) {
    const header = readBatchHeader(records, at);
    const end = at + header.batchLength + batchLengthOverheadBytes;
    if (end > records.length || end <= at) break;
    const baseOffset = Number(header.baseOffset);
    // Formats of before 2017 have other fields there. Who reads the batch says so.
    const nextOffset = baseOffset + (header.magic === recordBatchMagic ? header.lastOffsetDelta : 0) + 1;
    for (; nextAborted < aborted.length && aborted[nextAborted]!.firstOffset < nextOffset; nextAborted++)
      open.add(aborted[nextAborted]!.producerId);
    const { isControl, isTransactional, producerId } = header;
    const isAborted = isTransactional && !isControl && open.has(producerId);
    if (isControl && endsInAbort(records, at, header)) open.delete(producerId);
    const leaderEpoch = header.magic === recordBatchMagic ? header.partitionLeaderEpoch : -1;
    const isSkipped = isControl || isAborted;
    batches.push({ bytes: records.subarray(at, end), baseOffset, nextOffset, leaderEpoch, isSkipped });
    at = end;
  }
  return batches;
}
