import {
  batchHeaderBytes,
  decodeRecords,
  headerAt,
  type RecordBatchHeader,
  RecordBatchWriter,
  stampBatch,
} from '@sendonce/kafka-protocol/record-batch';

/** What the coordinator writes into each partition of a transaction when it ends. */
export interface TransactionMarker {
  readonly producerId: bigint;
  readonly epoch: number;
  readonly isCommit: boolean;
  /** The leader epoch of the coordinator's log, which fences markers from older coordinators. */
  readonly coordinatorEpoch: number;
}

const transactionalBit = 0b1_0000;
const controlBit = 0b10_0000;
const version = 0;
const abortType = 0;
const commitType = 1;
const keyBytes = 4;
const valueBytes = 6;
/** Lengths, deltas and attributes of its only record. */
const recordOverheadBytes = 16;
const noSequence = -1;

/** The marker as a control batch, byte for byte as Kafka writes it. */
export function encodeMarker(
  { producerId, epoch, isCommit, coordinatorEpoch }: TransactionMarker,
  timestampMs: number,
): Buffer {
  const key = Buffer.alloc(keyBytes);
  key.writeInt16BE(version, 0);
  key.writeInt16BE(isCommit ? commitType : abortType, 2);
  const value = Buffer.alloc(valueBytes);
  value.writeInt16BE(version, 0);
  value.writeInt32BE(coordinatorEpoch, 2);
  const buffer = Buffer.alloc(batchHeaderBytes + recordOverheadBytes + keyBytes + valueBytes);
  const writer = new RecordBatchWriter(buffer, timestampMs);
  writer.tryAppend(key, value, undefined, timestampMs, buffer.length);
  const batch = writer.finish();
  batch.writeInt16BE(transactionalBit | controlBit, headerAt.attributes);
  stampBatch(batch, batch.length, { producerId, epoch, baseSequence: noSequence });
  return batch;
}

/** Decodes a control batch; the log contains no control records but markers. */
export function decodeMarker(batch: Buffer, header: RecordBatchHeader): TransactionMarker {
  const [record] = decodeRecords(batch, header);
  return {
    producerId: header.producerId,
    epoch: header.producerEpoch,
    isCommit: record!.key!.readInt16BE(2) === commitType,
    coordinatorEpoch: record!.value!.readInt32BE(2),
  };
}
