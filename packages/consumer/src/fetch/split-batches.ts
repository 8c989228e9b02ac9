import {
  batchHeaderBytes,
  batchLengthOverheadBytes,
  type RecordBatchHeader,
  readBatchHeader,
  recordBatchMagic,
} from '@sendonce/kafka-protocol/record-batch';
import { FetchedBatch, withOwnMemory } from '../partition/fetched-batch.ts';

export interface AbortedTransaction {
  readonly producerId: bigint;
  readonly firstOffset: bigint;
}

/** The type of an abort marker. A control record's key consists of a 16-bit version and a 16-bit type. */
const abortMarker = 0;
/**
 * The byte position of the type in a marker's batch. It follows the header, five one-byte fields (the record's length, attributes, two
 * deltas and key length) and the key's two-byte version.
 */
const markerTypeAt = batchHeaderBytes + 5 + 2;

/** Whether the control batch at `at` is an abort marker. Compaction may have removed its record, in which case the result is false. */
function endsInAbort(records: Buffer, at: number, { recordCount }: RecordBatchHeader): boolean {
  return (
    recordCount > 0 && records.length >= at + markerTypeAt + 2 && records.readInt16BE(at + markerTypeAt) === abortMarker
  );
}

// See rule H6 (one message shape, and no aborted records).
/**
 * Splits fetched bytes into batches and flags those to skip: transaction markers and aborted
 * records. A partial last batch is dropped and fetched again.
 *
 * `named` is the response's list of aborted transactions. Each spans from its first offset to its
 * marker.
 */
export function splitBatches(piece: Uint8Array, named: readonly AbortedTransaction[]): FetchedBatch[] {
  const records = Buffer.from(piece.buffer, piece.byteOffset, piece.byteLength);
  // Kafka sorts the aborted transactions by first offset, but not every compatible broker does.
  const aborted = named.toSorted((one, other) => Number(one.firstOffset - other.firstOffset));
  const batches: FetchedBatch[] = [];
  const open = new Set<bigint>();
  let nextAborted = 0;
  for (let at = 0; records.length - at >= batchHeaderBytes;) {
    const header = readBatchHeader(records, at);
    const end = at + header.batchLength + batchLengthOverheadBytes;
    if (end > records.length || end <= at) break;
    const baseOffset = Number(header.baseOffset);
    // Message formats 0 and 1 have no `lastOffsetDelta`. Such a batch is passed on, and the batch reader reports it as an error.
    const nextOffset = baseOffset + (header.magic === recordBatchMagic ? header.lastOffsetDelta : 0) + 1;
    for (; nextAborted < aborted.length && aborted[nextAborted]!.firstOffset < nextOffset; nextAborted++)
      open.add(aborted[nextAborted]!.producerId);
    const { isControl, isTransactional, producerId } = header;
    const isAborted = isTransactional && !isControl && open.has(producerId);
    if (isControl && endsInAbort(records, at, header)) open.delete(producerId);
    const leaderEpoch = header.magic === recordBatchMagic ? header.partitionLeaderEpoch : -1;
    const isSkipped = isControl || isAborted;
    batches.push(new FetchedBatch(records.subarray(at, end), baseOffset, nextOffset, leaderEpoch, isSkipped));
    at = end;
  }
  return batches;
}

/** Copies a partition's batches out of a much larger response, so that they do not keep other partitions' records in memory. */
export function withoutResponse(batches: readonly FetchedBatch[]): readonly FetchedBatch[] {
  const first = batches[0]?.bytes;
  if (first === undefined) return batches;
  const last = batches.at(-1)!.bytes;
  // A transport may return records in several buffers. The batches are then not contiguous, so each is copied separately.
  if (first.buffer !== last.buffer) return batches.map((batch) => movedTo(withOwnMemory(batch.bytes), batch));
  const start = first.byteOffset;
  const own = withOwnMemory(new Uint8Array(first.buffer, start, last.byteOffset + last.length - start));
  if (own.buffer === first.buffer) return batches;
  return batches.map((batch) => {
    const at = batch.bytes.byteOffset - start;
    return movedTo(own.subarray(at, at + batch.bytes.length), batch);
  });
}

function movedTo(bytes: Buffer, { baseOffset, nextOffset, leaderEpoch, isSkipped }: FetchedBatch): FetchedBatch {
  return new FetchedBatch(bytes, baseOffset, nextOffset, leaderEpoch, isSkipped);
}
