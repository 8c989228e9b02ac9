import {
  type BatchSequence,
  batchHeaderBytes,
  encodedRecordSize,
  headerAt,
  RecordBatchWriter,
  stampBatch,
  writeBatchCrc,
} from '@sendonce/kafka-protocol/record-batch';

/** A record in a coordinator's log. A null value is a tombstone. */
export interface CoordinatorRecord {
  readonly key: Buffer;
  readonly value: Buffer | null;
}

export const transactionalBit = 0b1_0000;

/** Encodes one batch as Kafka's coordinators do; with `numbers`, as part of that producer's transaction, and with these `attributes`. */
export function encodeCoordinatorBatch(
  records: readonly CoordinatorRecord[],
  nowMs: number,
  numbers: BatchSequence | null = null,
  attributes: number = transactionalBit,
): Buffer {
  const size = records.reduce(
    (sum, { key, value }, index) => sum + encodedRecordSize(key, value, undefined, index),
    batchHeaderBytes,
  );
  const buffer = Buffer.alloc(size);
  const writer = new RecordBatchWriter(buffer, nowMs);
  for (const { key, value } of records) writer.tryAppend(key, value, undefined, nowMs, size);
  const batch = writer.finish();
  if (numbers === null) writeBatchCrc(batch, batch.length);
  else {
    batch.writeInt16BE(attributes, headerAt.attributes);
    stampBatch(batch, batch.length, numbers);
  }
  return batch;
}
