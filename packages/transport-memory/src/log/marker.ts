import { decodeRecords, type RecordBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import { encodeCoordinatorBatch, transactionalBit } from './coordinator-batch.ts';

/** What the coordinator writes into each partition of a transaction when it ends. */
export interface TransactionMarker {
  readonly producerId: bigint;
  readonly epoch: number;
  readonly isCommit: boolean;
  /** The leader epoch of the coordinator's log, which fences markers from older coordinators. */
  readonly coordinatorEpoch: number;
}

const controlBit = 0b10_0000;
const version = 0;
const abortType = 0;
const commitType = 1;
const keyBytes = 4;
const valueBytes = 6;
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
  const numbers = { producerId, epoch, baseSequence: noSequence };
  return encodeCoordinatorBatch([{ key, value }], timestampMs, numbers, transactionalBit | controlBit);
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
