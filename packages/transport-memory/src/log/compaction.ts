import {
  batchHeaderBytes,
  batchLengthOverheadBytes,
  headerAt,
  writeBatchCrc,
} from '@sendonce/kafka-protocol/record-batch';
import { codecMask } from '../config/codecs.ts';
import { type Decompress, recordsOf } from './batch-check.ts';
import { LogBatch } from './log-batch.ts';
import type { RawRecord } from './record-walk.ts';

export interface CompactionContext {
  readonly nowMs: number;
  readonly deleteRetentionMs: number;
  readonly decompress: Decompress;
  /** Whether the batch is a marker, or its transaction was aborted. */
  readonly isHidden: (batch: LogBatch) => boolean;
  /** Whether the batch holds a known producer's last sequence number or epoch. */
  readonly isLastOfProducer: (batch: LogBatch) => boolean;
}

/**
 * Compacts the start of a log, in which every transaction is decided, as Kafka's log cleaner does. Returns what replaces
 * each batch: itself, a batch with fewer records at the same offsets, or null.
 *
 * - The latest record of each key stays. Aborted records and records without a key go.
 * - A tombstone goes `deleteRetentionMs` after the first compaction that sees it.
 * - A transaction marker goes `deleteRetentionMs` after a compaction finds its transaction empty.
 * - A producer's last batch stays, even if empty, so that replaying the log restores its sequence number.
 * - The last batch stays, even if empty, so that a consumer's position reaches the end.
 */
export function compact(batches: readonly LogBatch[], context: CompactionContext): Map<LogBatch, LogBatch | null> {
  const { nowMs, deleteRetentionMs, decompress, isHidden, isLastOfProducer } = context;
  const records = new Map<LogBatch, RawRecord[]>();
  const latest = new Map<string, RawRecord>();
  for (const batch of batches) {
    if (isHidden(batch)) continue;
    records.set(batch, recordsOf(batch.bytes, batch.header, decompress));
    for (const record of records.get(batch)!)
      if (record.key !== null) latest.set(record.key.toString('base64url'), record);
  }
  const survivors = new Set(latest.values());
  /** Producers whose current transaction still has a batch. */
  const withBatches = new Set<bigint>();

  const replace = (batch: LogBatch): LogBatch | null => {
    const { isControl, isTransactional, producerId } = batch.header;
    const mustStay = batch === batches.at(-1) || isLastOfProducer(batch);
    const hasExpired = batch.deleteHorizonMs !== null && nowMs >= batch.deleteHorizonMs;
    const horizonMs = batch.deleteHorizonMs ?? nowMs + deleteRetentionMs;
    if (isControl) {
      if (withBatches.delete(producerId) || mustStay) return rewritten(batch, null, null);
      return hasExpired ? null : rewritten(batch, null, horizonMs);
    }
    if (isTransactional) withBatches.add(producerId);
    const kept = (records.get(batch) ?? []).filter(
      (record) => survivors.has(record) && !(record.isTombstone && hasExpired),
    );
    if (kept.length === 0 && !mustStay) return null;
    const hasTombstone = kept.some(({ isTombstone }) => isTombstone);
    return rewritten(batch, kept.length === batch.header.recordCount ? null : kept, hasTombstone ? horizonMs : null);
  };
  return new Map(batches.map((batch) => [batch, replace(batch)]));
}

/** The batch with a delete horizon and, unless null, only these records. Replicas share batches, so it is a copy. */
function rewritten(batch: LogBatch, records: readonly RawRecord[] | null, deleteHorizonMs: number | null): LogBatch {
  if (records === null && deleteHorizonMs === batch.deleteHorizonMs) return batch;
  return new LogBatch(records === null ? batch.bytes : encode(batch, records), batch.appendedMs, null, deleteHorizonMs);
}

/** Keeps the header's offsets and sequence numbers. The result is uncompressed, since codecs compress asynchronously. */
function encode({ bytes: original, header }: LogBatch, records: readonly RawRecord[]): Buffer {
  const bytes = Buffer.concat([original.subarray(0, batchHeaderBytes), ...records.map((record) => record.bytes)]);
  bytes.writeInt32BE(bytes.length - batchLengthOverheadBytes, headerAt.batchLength);
  bytes.writeInt16BE(header.attributes & ~codecMask, headerAt.attributes);
  bytes.writeInt32BE(records.length, headerAt.recordCount);
  if (header.timestampType === 'CreateTime' && records.length > 0) {
    const newest = records.reduce(
      (max, { timestampDeltaMs }) => Math.max(max, timestampDeltaMs),
      Number.NEGATIVE_INFINITY,
    );
    bytes.writeBigInt64BE(BigInt.asIntN(64, BigInt(header.baseTimestampMs + newest)), headerAt.maxTimestamp);
  }
  writeBatchCrc(bytes, bytes.length);
  return bytes;
}
