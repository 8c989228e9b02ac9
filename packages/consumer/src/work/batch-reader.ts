import {
  type CodecName,
  type CompressionCodec,
  crc32c,
  headerAt,
  loadCodec,
  RecordBatchError,
  type RecordFields,
  RecordReader,
  readBatchHeader,
  recordBatchMagic,
} from '@sendonce/kafka-protocol/record-batch';
import { originalPositionOf } from '../failure/dead-letter-record.ts';
import { type ConsumerMessage, headersOf, MessageHeaders } from '../model/message.ts';
import { type FetchedBatch, withOwnMemory } from '../partition/fetched-batch.ts';
import type { Partition } from '../partition/partition.ts';

const codecNames: readonly (CodecName | undefined)[] = [undefined, 'gzip', 'snappy', 'lz4', 'zstd'];
const codecMask = 0b111;

/** The headers object that all messages without headers share. */
const noHeaders = Object.freeze(new MessageHeaders()) as MessageHeaders;

/** Decodes record batches into messages. Compression codecs are loaded on first use. */
export class BatchReader {
  readonly #codecs: CompressionCodec[];
  readonly maxDecompressedBytes: number;

  constructor(codecs: readonly CompressionCodec[], maxDecompressedBytes: number) {
    this.#codecs = [...codecs];
    this.maxDecompressedBytes = maxDecompressedBytes;
  }

  /** Returns the codec that has to be loaded before the batch can be read, or `null` if none is missing. */
  missingCodec({ bytes }: FetchedBatch): CodecName | null {
    const codecId = bytes[headerAt.attributes + 1]! & codecMask;
    return this.#codecs.some(({ id }) => id === codecId) ? null : (codecNames[codecId] ?? null);
  }

  /**
   * Loads a codec.
   * @throws {ConfigError} if the codec's npm package is not installed. The error says how to install it.
   */
  async load(name: CodecName): Promise<void> {
    const codec = await loadCodec(name);
    if (!this.#codecs.includes(codec)) this.#codecs.push(codec);
  }

  /**
   * Opens a batch for decoding from the partition's read position. Returns `'no-memory'` if the memory budget has no room to decompress it.
   * @throws {RecordBatchError} if the batch is corrupt.
   */
  open(
    { bytes, baseOffset: first, leaderEpoch }: FetchedBatch,
    { topic, partition, handling: { readTo }, buffer, triesBefore }: Partition,
  ): OpenBatch | 'no-memory' {
    const header = readBatchHeader(bytes);
    const roomBytes = header.codecId === 0 ? Number.POSITIVE_INFINITY : buffer.decompressionRoom;
    if (roomBytes < bytes.length) {
      buffer.exceeds(roomBytes);
      return 'no-memory';
    }
    if (header.magic !== recordBatchMagic) {
      throw new RecordBatchError(
        'UNSUPPORTED_MAGIC',
        'magic',
        headerAt.magic,
        `magic ${header.magic}, a message format older than Kafka 0.11`,
      );
    }
    const crc = crc32c(bytes.subarray(headerAt.attributes)) >>> 0;
    if (crc !== header.crc)
      throw new RecordBatchError('CRC_MISMATCH', 'crc', headerAt.crc, `CRC ${header.crc} expected, ${crc} computed`);
    const { baseOffset, baseTimestampMs, maxTimestampMs } = header;
    const logAppendTimeMs = header.timestampType === 'LogAppendTime' ? maxTimestampMs : null;
    const toMessage = (fields: RecordFields): ConsumerMessage => ({
      topic,
      partition,
      offset: baseOffset + BigInt(fields.offsetDelta),
      leaderEpoch,
      timestamp: logAppendTimeMs ?? baseTimestampMs + fields.timestampDeltaMs,
      key: fields.key,
      value: fields.value,
      headers: fields.headers === null ? noHeaders : headersOf(fields.headers),
    });
    const toRetriedMessage = (fields: RecordFields): ConsumerMessage => {
      const message = toMessage(fields);
      return { ...message, sourceTopic: originalPositionOf(message, [{ topic, afterMs: 0 }]).topic };
    };
    const { maxDecompressedBytes } = this;
    let decompressedBytes = 0;
    const measured = (codec: CompressionCodec): CompressionCodec => ({
      name: codec.name,
      id: codec.id,
      compress: codec.compress,
      decompress: (section, maxBytes) => {
        const records = withOwnMemory(codec.decompress(section, Math.min(maxBytes, roomBytes)));
        decompressedBytes = records.buffer.byteLength;
        return records;
      },
    });
    const codecs =
      header.codecId === 0 ? undefined : this.#codecs.filter(({ id }) => id === header.codecId).map(measured);
    try {
      const read = triesBefore === 0 ? toMessage : toRetriedMessage;
      const records = new RecordReader(bytes, header, { codecs, maxDecompressedBytes }, read);
      return { records, from: first < readTo ? readTo : undefined, decompressedBytes };
    } catch (error) {
      // Codecs report an exceeded size limit in different ways, so any error of a decompression with reduced room is taken for a lack of
      // memory. If the batch is corrupt instead, it fails again once there is room, and that error is thrown.
      if (roomBytes >= maxDecompressedBytes || decompressedBytes > 0) throw error;
      buffer.exceeds(roomBytes);
      return 'no-memory';
    }
  }
}

/** A record batch whose messages are being decoded, a few at a time. */
export interface OpenBatch {
  readonly records: RecordReader<ConsumerMessage>;
  /** The first offset to deliver, if that is in the middle of the batch. Brokers return whole batches, so earlier records are dropped. */
  readonly from: number | undefined;
  /** The memory that the decompressed records take. It is 0 for an uncompressed batch, whose messages are views of the fetched bytes. */
  readonly decompressedBytes: number;
}
