import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import {
  batchHeaderBytes,
  batchLengthOverheadBytes,
  crc32c,
  headerAt,
  type RecordBatchHeader,
  readBatchHeader,
  recordBatchMagic,
} from '@sendonce/kafka-protocol/record-batch';
import { hasProducerId } from './log-batch.ts';
import { findRecordFault, type RawRecord, splitRecords } from './record-walk.ts';

/** Why a batch can't be stored. */
export interface BatchFault {
  readonly errorCode: number;
  readonly reason: string;
  /** The offending records, if the batch as a whole is well-formed. */
  readonly recordErrors?: readonly { readonly batchIndex: number; readonly message: string }[];
}

/** Decompresses a batch's records. Throws on corrupt data. */
export type Decompress = (codecId: number, bytes: Buffer) => Buffer;

export interface BatchCheckOptions {
  /** Maximum batch size, including the header. */
  readonly maxMessageBytes: number;
  readonly decompress: Decompress;
}

const { CORRUPT_MESSAGE, INVALID_RECORD, MESSAGE_TOO_LARGE, TRANSACTIONAL_ID_AUTHORIZATION_FAILED } =
  protocolErrorCodes;

/** The minimum batch length of any format; Kafka treats anything smaller as corrupt. */
const batchLengthMin = 14;
const codecIdMax = 4;

// See rule M3.
/**
 * Checks that the bytes are exactly one valid batch and returns its header. The checks run in Kafka's order,
 * so that a batch with several defects gets the same error. `isInTransaction`: whether the request has a transactional
 * ID.
 *
 * Unlike Kafka, this check rejects trailing bytes after a batch, and trusts a batch's maximum timestamp.
 */
export function checkBatch(
  bytes: Buffer,
  options: BatchCheckOptions,
  isInTransaction = false,
): RecordBatchHeader | BatchFault {
  const framing = findFramingFault(bytes);
  if (framing !== null) return framing;
  const header = readBatchHeader(bytes);
  if (header.isTransactional && !isInTransaction) {
    return {
      errorCode: TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
      reason: 'the batch is transactional, but the request has no transactional ID',
    };
  }
  return findHeaderFault(bytes, header, options) ?? findRecordsFault(bytes, header, options) ?? header;
}

export function isFault(checked: RecordBatchHeader | BatchFault): checked is BatchFault {
  return 'errorCode' in checked;
}

/** The records of a batch that passed {@link checkBatch}, so its codec is loaded. */
export function recordsOf(bytes: Buffer, { codecId }: RecordBatchHeader, decompress: Decompress): RawRecord[] {
  const section = bytes.subarray(batchHeaderBytes);
  return splitRecords(codecId === 0 ? section : decompress(codecId, section));
}

/** Whether the bytes are exactly one batch of the current format, which Kafka checks before it turns to the log. */
export function isOneBatch(batch: Uint8Array): boolean {
  const bytes = Buffer.from(batch.buffer, batch.byteOffset, batch.byteLength);
  return (
    findFramingFault(bytes) === null &&
    bytes.length === batchLengthOverheadBytes + bytes.readInt32BE(headerAt.batchLength)
  );
}

function findFramingFault(bytes: Buffer): BatchFault | null {
  if (bytes.length < batchLengthOverheadBytes) return invalid('the request contains no complete batch');
  const batchLength = bytes.readInt32BE(headerAt.batchLength);
  if (batchLength < batchLengthMin)
    return corrupt(`Record size ${batchLength} is less than the minimum record overhead (${batchLengthMin})`);
  if (bytes.length <= headerAt.magic) return invalid('the request contains no complete batch');
  const magic = bytes.readInt8(headerAt.magic);
  if (magic < 0 || magic > recordBatchMagic) return corrupt(`Invalid magic found in record: ${magic}`);
  if (bytes.length < batchLengthOverheadBytes + batchLength) return invalid('the request contains no complete batch');
  if (magic !== recordBatchMagic)
    return invalid(`magic ${magic} is no longer supported; use magic ${recordBatchMagic}`);
  if (batchLengthOverheadBytes + batchLength < batchHeaderBytes) return corrupt('the batch is shorter than its header');
  return null;
}

function findHeaderFault(
  bytes: Buffer,
  header: RecordBatchHeader,
  { maxMessageBytes }: BatchCheckOptions,
): BatchFault | null {
  const sizeBytes = batchLengthOverheadBytes + header.batchLength;
  if (header.baseOffset !== 0n) return invalid(`the base offset must be 0, not ${header.baseOffset}`);
  if (sizeBytes > maxMessageBytes) {
    return {
      errorCode: MESSAGE_TOO_LARGE,
      reason: `the batch size of ${sizeBytes} bytes exceeds the limit of ${maxMessageBytes}`,
    };
  }
  if (crc32c(bytes.subarray(headerAt.attributes, sizeBytes)) !== header.crc)
    return corrupt('the CRC32C does not match');
  if (bytes.length > sizeBytes) return invalid(`${bytes.length - sizeBytes} bytes follow the batch`);
  if (header.codecId > codecIdMax) return unreadable(`unknown compression codec ${header.codecId}`);
  if (header.recordCount <= 0) return invalid(`invalid record count ${header.recordCount}`);
  if (header.lastOffsetDelta + 1 !== header.recordCount) {
    return invalid(`last offset delta ${header.lastOffsetDelta} does not match record count ${header.recordCount}`);
  }
  if (header.isControl) return invalid('clients may not write control records');
  if (hasProducerId(header) && header.baseSequence < 0) return invalid(`sequence ${header.baseSequence} is negative`);
  return null;
}

function findRecordsFault(
  bytes: Buffer,
  { codecId, recordCount }: RecordBatchHeader,
  { decompress }: BatchCheckOptions,
): BatchFault | null {
  if (codecId === 0) {
    const fault = findRecordFault(bytes, batchHeaderBytes, recordCount, { checkOffsetDeltas: false });
    return fault === null ? null : invalid(fault);
  }
  let records: Buffer;
  try {
    records = decompress(codecId, bytes.subarray(batchHeaderBytes));
  } catch (error) {
    return unreadable(`the records can't be decompressed: ${error instanceof Error ? error.message : String(error)}`);
  }
  const fault = findRecordFault(records, 0, recordCount, { checkOffsetDeltas: true });
  return fault === null ? null : invalid(fault);
}

function corrupt(reason: string): BatchFault {
  return { errorCode: CORRUPT_MESSAGE, reason };
}

function invalid(reason: string): BatchFault {
  return { errorCode: INVALID_RECORD, reason };
}

/** Kafka reports a failing or missing codec as a server error, not a client error. */
function unreadable(reason: string): BatchFault {
  return { errorCode: protocolErrorCodes.UNKNOWN_SERVER_ERROR, reason };
}
