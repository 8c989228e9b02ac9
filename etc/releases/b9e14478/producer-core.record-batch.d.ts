import { AppendOutcome } from './kafka-protocol.record-batch.js';
import { batchHeaderBytes } from './kafka-protocol.record-batch.js';
import { batchLengthOverheadBytes } from './kafka-protocol.record-batch.js';
import { BatchNumbers } from './kafka-protocol.record-batch.js';
import { BatchSequence } from './kafka-protocol.record-batch.js';
import { CodecName } from './kafka-protocol.record-batch.js';
import { compressBatch } from './kafka-protocol.record-batch.js';
import { CompressionCodec } from './kafka-protocol.record-batch.js';
import { CompressionName } from './kafka-protocol.record-batch.js';
import { crc32c } from './kafka-protocol.record-batch.js';
import { DecodedBatch } from './kafka-protocol.record-batch.js';
import { DecodedRecord } from './kafka-protocol.record-batch.js';
import { DecodeOptions } from './kafka-protocol.record-batch.js';
import { decodeRecordBatch } from './kafka-protocol.record-batch.js';
import { decodeRecordBatches } from './kafka-protocol.record-batch.js';
import { decodeRecords } from './kafka-protocol.record-batch.js';
import { encodedRecordSize } from './kafka-protocol.record-batch.js';
import { headerAt } from './kafka-protocol.record-batch.js';
import { HeaderPairs } from './kafka-protocol.record-batch.js';
import { headerPairs } from './kafka-protocol.record-batch.js';
import { lastSequence } from './kafka-protocol.record-batch.js';
import { loadAvailableCodecs } from './kafka-protocol.record-batch.js';
import { loadCodec } from './kafka-protocol.record-batch.js';
import { placeBatch } from './kafka-protocol.record-batch.js';
import { readBatchHeader } from './kafka-protocol.record-batch.js';
import { RecordBatchError } from './kafka-protocol.record-batch.js';
import { RecordBatchErrorCode } from './kafka-protocol.record-batch.js';
import { RecordBatchHeader } from './kafka-protocol.record-batch.js';
import { recordBatchMagic } from './kafka-protocol.record-batch.js';
import { RecordBatchWriter } from './kafka-protocol.record-batch.js';
import { RecordFields } from './kafka-protocol.record-batch.js';
import { RecordReader } from './kafka-protocol.record-batch.js';
import { sequenceAfter } from './kafka-protocol.record-batch.js';
import { splitBatch } from './kafka-protocol.record-batch.js';
import { stampBatch } from './kafka-protocol.record-batch.js';
import { TimestampType } from './kafka-protocol.record-batch.js';
import { writeBatchCrc } from './kafka-protocol.record-batch.js';
export { AppendOutcome }
export { batchHeaderBytes }
export { batchLengthOverheadBytes }
export { BatchNumbers }
export { BatchSequence }
export { CodecName }
export { compressBatch }
export { CompressionCodec }
export { CompressionName }
export { crc32c }
export { DecodedBatch }
export { DecodedRecord }
export { DecodeOptions }
export { decodeRecordBatch }
export { decodeRecordBatches }
export { decodeRecords }
export { encodedRecordSize }
export { headerAt }
export { HeaderPairs }
export { headerPairs }
export { lastSequence }
export { loadAvailableCodecs }
export { loadCodec }
export { placeBatch }
export { readBatchHeader }
export { RecordBatchError }
export { RecordBatchErrorCode }
export { RecordBatchHeader }
export { recordBatchMagic }
export { RecordBatchWriter }
export { RecordFields }
export { RecordReader }
export { sequenceAfter }
export { splitBatch }
export { stampBatch }
export { TimestampType }
export { writeBatchCrc }
export { }
