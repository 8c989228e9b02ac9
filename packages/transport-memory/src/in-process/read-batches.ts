import { type DecodedRecord, decodeRecords } from '@sendonce/kafka-protocol/record-batch';
import type { Codecs } from '../config/codecs.ts';
import type { Replica } from '../log/replica.ts';

export interface ReadBatch {
  /** Empty for a marker, an aborted batch, or one whose remaining records were compacted away. */
  readonly records: readonly DecodedRecord[];
  readonly nextOffset: number;
}

/** Reads as a `read_committed` consumer does, from an offset or the log start. Decodes each batch on demand. */
export function* readBatches(
  replica: Replica,
  codecs: Codecs,
  fromOffset: number,
  toOffset = replica.lastStableOffset,
): Generator<ReadBatch, void, undefined> {
  const from = Math.max(fromOffset, replica.log.logStartOffset);
  for (const batch of replica.log.batchesFrom(from)) {
    if (batch.nextOffset > toOffset) return;
    // The broker validated this batch, so its codec is loaded.
    const records = replica.isHidden(batch) ? [] : decodeRecords(batch.bytes, batch.header, { codecs: codecs.loaded });
    yield { records: records.filter(({ offset }) => offset >= from), nextOffset: batch.nextOffset };
  }
}
