export type { CodecName, CompressionCodec, CompressionName } from '@sendonce/foundation';
export { loadAvailableCodecs, loadCodec } from './codecs/load-codec.ts';
export { decompressSnappy } from './codecs/snappy-framing.ts';
export { compressBatch } from './compress.ts';
export { crc32c } from './crc32c.ts';
export {
  type BatchSequence,
  batchHeaderBytes,
  batchLengthOverheadBytes,
  headerAt,
  markTransactional,
  placeBatch,
  type RecordBatchHeader,
  readBatchHeader,
  recordBatchMagic,
  stampBatch,
  type TimestampType,
  writeBatchCrc,
} from './header.ts';
export {
  type DecodedBatch,
  type DecodeOptions,
  decodeRecordBatch,
  decodeRecordBatches,
  decodeRecords,
  RecordReader,
  readBatches,
} from './reader.ts';
export { RecordBatchError, type RecordBatchErrorCode } from './record-batch-error.ts';
export type { DecodedRecord, RecordFields } from './record-cursor.ts';
export type { RecordBytes, RecordHeaders } from './record-fields.ts';
export { encodedRecordSize, type HeaderPairs, headerPairs } from './record-size.ts';
export { isSequenceAfter, lastSequence, sequenceAfter } from './sequence.ts';
export { selectRecords, splitBatch } from './split.ts';
export { type AppendOutcome, RecordBatchWriter } from './writer.ts';
