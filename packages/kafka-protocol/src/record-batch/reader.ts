import type { CompressionCodec } from '@sendonce/foundation';
import { decompressedTooLarge, decompressionFailed } from './codecs/decompression-error.ts';
import { crc32c } from './crc32c.ts';
import {
  batchHeaderBytes,
  batchLengthOverheadBytes,
  headerAt,
  type RecordBatchHeader,
  readBatchHeader,
  recordBatchMagic,
  truncatedHeaderError,
} from './header.ts';
import { RecordBatchError, type RecordBatchErrorCode } from './record-batch-error.ts';
import {
  type DecodedRecord,
  RecordCursor,
  type RecordFields,
  recordBytesMin,
  recordMemoryBytes,
} from './record-cursor.ts';

const defaultMaxDecompressedBytes = 64 * 1024 * 1024;

export interface DecodeOptions {
  /**
   * Decoders for compressed batches, e.g. from `loadAvailableCodecs`. Without them, only uncompressed batches can be read.
   * @defaultValue `[]`
   */
  readonly codecs?: readonly CompressionCodec[] | undefined;
  /**
   * Limits the memory of a decoded batch: its records section, plus a few hundred bytes for each record and header object. A
   * larger batch is an error, raised before allocating.
   * @defaultValue `67108864` (64 MiB)
   */
  readonly maxDecompressedBytes?: number | undefined;
}

export interface DecodedBatch {
  readonly header: RecordBatchHeader;
  /** The whole batch, header included. */
  readonly sizeBytes: number;
  readonly records: readonly DecodedRecord[];
}

/** A batch of a log or of a fetch response, its records not decoded. */
interface RawBatch {
  readonly header: RecordBatchHeader;
  /** A view, not a copy. */
  readonly bytes: Buffer;
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function headerFieldError(code: RecordBatchErrorCode, field: keyof typeof headerAt, what: string): RecordBatchError {
  return new RecordBatchError(code, field, headerAt[field], what);
}

/** Checks what lies around the header: that a whole batch of a known kind starts at `at`. */
function checkFrame(bytes: Buffer, at: number): number {
  const available = bytes.length - at;
  if (available < headerAt.magic + 1) throw truncatedHeaderError(available);
  const batchLength = bytes.readInt32BE(at + headerAt.batchLength);
  if (batchLength < batchHeaderBytes - batchLengthOverheadBytes) {
    throw headerFieldError('INVALID_LENGTH', 'batchLength', `a batch length of ${batchLength}`);
  }
  const sizeBytes = batchLength + batchLengthOverheadBytes;
  if (sizeBytes > available) {
    throw headerFieldError('TRUNCATED', 'batchLength', `${sizeBytes} bytes expected, ${available} left`);
  }
  const magic = bytes.readInt8(at + headerAt.magic);
  if (magic !== recordBatchMagic) {
    throw headerFieldError('UNSUPPORTED_MAGIC', 'magic', `magic ${magic}, only 2 is supported`);
  }
  return sizeBytes;
}

/** Compaction removes records from a batch, even all of them, and keeps its last offset delta. */
function checkCounts({ recordCount, lastOffsetDelta }: RecordBatchHeader): void {
  if (recordCount < 0) {
    throw headerFieldError('INVALID_COUNT', 'recordCount', `a record count of ${recordCount}`);
  }
  if (lastOffsetDelta < Math.max(0, recordCount - 1)) {
    throw headerFieldError(
      'INVALID_COUNT',
      'lastOffsetDelta',
      `a last offset delta of ${lastOffsetDelta} with ${recordCount} records`,
    );
  }
}

/**
 * Checks the batch that starts at `at`, except for its records section: length, magic, CRC, record count and last offset delta, in
 * this order. Bytes may follow it.
 * @throws {RecordBatchError}
 */
export function checkBatch(bytes: Uint8Array, at = 0): RecordBatchHeader {
  const buffer = asBuffer(bytes);
  const sizeBytes = checkFrame(buffer, at);
  const header = readBatchHeader(buffer, at);
  const computed = crc32c(buffer.subarray(at + headerAt.attributes, at + sizeBytes)) >>> 0;
  if (computed !== header.crc) {
    throw headerFieldError('CRC_MISMATCH', 'crc', `CRC ${header.crc} expected, ${computed} computed`);
  }
  checkCounts(header);
  return header;
}

/**
 * The batches of a log or of a fetch response, one after another, each checked as `checkBatch` does.
 * @throws {RecordBatchError} on the first invalid batch, and if the last is truncated.
 */
export function* readBatches(bytes: Uint8Array): Generator<RawBatch, void, undefined> {
  const buffer = asBuffer(bytes);
  for (let at = 0; at < buffer.length;) {
    const header = checkBatch(buffer, at);
    const end = at + header.batchLength + batchLengthOverheadBytes;
    yield { header, bytes: buffer.subarray(at, end) };
    at = end;
  }
}

function decompressed(section: Buffer, codecId: number, options: DecodeOptions, maxBytes: number): Buffer {
  const codec = options.codecs?.find(({ id }) => id === codecId);
  if (codec === undefined) {
    const why = codecId > 4 ? 'no such codec exists' : 'no decoder for it was given';
    throw headerFieldError('UNKNOWN_CODEC', 'attributes', `compression codec ${codecId}: ${why}`);
  }
  let records: Uint8Array;
  try {
    records = codec.decompress(section, maxBytes);
  } catch (error) {
    // A codec that was plugged in may throw anything.
    throw error instanceof RecordBatchError ? error : decompressionFailed(codec.name, String(error), error);
  }
  if (records.length > maxBytes) throw decompressedTooLarge(codec.name, maxBytes);
  return asBuffer(records);
}

/**
 * Decodes exactly one batch, and checks everything: length, magic, CRC and counts, then every length and count of every
 * record. Memory stays within `maxDecompressedBytes`, whatever the bytes say.
 * @throws {RecordBatchError}
 */
export function decodeRecordBatch(bytes: Uint8Array, options: DecodeOptions = {}): DecodedBatch {
  const buffer = asBuffer(bytes);
  const header = checkBatch(buffer);
  const sizeBytes = header.batchLength + batchLengthOverheadBytes;
  if (sizeBytes !== buffer.length) {
    throw new RecordBatchError(
      'TRAILING_BYTES',
      'batchLength',
      sizeBytes,
      `${buffer.length - sizeBytes} bytes follow it`,
    );
  }
  return { header, sizeBytes, records: decodeRecords(buffer.subarray(0, sizeBytes), header, options) };
}

/**
 * Decodes the records of a batch whose header, CRC and counts were already checked.
 * @throws {RecordBatchError}
 */
export function decodeRecords(batch: Buffer, header: RecordBatchHeader, options: DecodeOptions = {}): DecodedRecord[] {
  const { baseOffset, baseTimestampMs, timestampType, maxTimestampMs } = header;
  const logAppendTimeMs = timestampType === 'LogAppendTime' ? maxTimestampMs : null;
  const toRecord = ({ offsetDelta, timestampDeltaMs, key, value, headers }: RecordFields): DecodedRecord => ({
    offset: baseOffset + BigInt(offsetDelta),
    timestamp: logAppendTimeMs ?? baseTimestampMs + timestampDeltaMs,
    key,
    value,
    headers: headers ?? [],
  });
  return new RecordReader(batch, header, options, toRecord).read();
}

/**
 * Decodes a batch's records incrementally, so that a large batch need not be materialized at once. `make` builds each result from
 * a record's fields. The CRC must have been checked already.
 */
export class RecordReader<T> {
  readonly #cursor: RecordCursor;
  readonly #maxBytes: number;
  readonly #recordCount: number;
  readonly #make: (fields: RecordFields) => T;
  #index = 0;

  /** @throws {RecordBatchError} */
  constructor(batch: Buffer, header: RecordBatchHeader, options: DecodeOptions, make: (fields: RecordFields) => T) {
    const { recordCount, codecId } = header;
    const maxBytes = options.maxDecompressedBytes ?? defaultMaxDecompressedBytes;
    const bytes = codecId === 0 ? batch : decompressed(batch.subarray(batchHeaderBytes), codecId, options, maxBytes);
    const from = codecId === 0 ? batchHeaderBytes : 0;
    const sectionBytes = bytes.length - from;
    if (recordCount > sectionBytes / recordBytesMin) {
      throw headerFieldError('INVALID_COUNT', 'recordCount', `${recordCount} records in ${sectionBytes} bytes`);
    }
    const memoryLeftBytes = maxBytes - sectionBytes - recordCount * recordMemoryBytes;
    if (memoryLeftBytes < 0) {
      throw headerFieldError(
        'DECOMPRESSED_TOO_LARGE',
        'recordCount',
        `${recordCount} records in ${sectionBytes} bytes exceed the limit of ${maxBytes} bytes when decoded`,
      );
    }
    this.#cursor = new RecordCursor(bytes, from, memoryLeftBytes);
    this.#maxBytes = maxBytes;
    this.#recordCount = recordCount;
    this.#make = make;
  }

  /** What counts against `maxDecompressedBytes` so far: all records, and the headers of those that were read. */
  get memoryBytes(): number {
    return this.#maxBytes - this.#cursor.memoryLeftBytes;
  }

  get isAtEnd(): boolean {
    return this.#index === this.#recordCount;
  }

  /**
   * The next records, all that are left by default.
   * @throws {RecordBatchError} The reader cannot be used afterwards.
   */
  read(most = this.#recordCount): T[] {
    const cursor = this.#cursor;
    const make = this.#make;
    const end = Math.min(this.#recordCount, this.#index + most);
    const records: T[] = [];
    for (; this.#index < end; this.#index++) {
      if (cursor.isAtEnd) {
        throw headerFieldError('INVALID_COUNT', 'recordCount', `${this.#recordCount} records, ${this.#index} found`);
      }
      cursor.readRecord(this.#index);
      records.push(make(cursor));
    }
    if (this.isAtEnd && !cursor.isAtEnd) {
      throw new RecordBatchError(
        'TRAILING_BYTES',
        'records',
        cursor.at,
        `bytes follow the last of ${this.#recordCount} records`,
      );
    }
    return records;
  }
}

/** Decodes batches that follow one another: a log, or the records of a fetch response. */
export function* decodeRecordBatches(
  bytes: Uint8Array,
  options: DecodeOptions = {},
): Generator<DecodedBatch, void, undefined> {
  for (const { header, bytes: batch } of readBatches(bytes)) {
    yield { header, sizeBytes: batch.length, records: decodeRecords(batch, header, options) };
  }
}
