import type { FetchedBatch, PartitionFeed } from '@sendonce/consumer/internal';
import {
  batchHeaderBytes,
  type CompressionCodec,
  crc32c,
  headerAt,
  type RecordBatchHeader,
  type RecordFields,
  RecordReader,
  readBatchHeader,
  recordBatchMagic,
} from '@sendonce/kafka-protocol/record-batch';
import type { Batch, IHeaders, KafkaMessage } from 'kafkajs-original';
import { decompress, maxDecompressedBytes } from './codecs.ts';

/** No further record batch joins a batch that takes this much memory, however well it was compressed. */
const enoughMemoryBytes = 64 * 1024 * 1024;

/** kafkajs's batch. Its first and last offsets include transaction markers and aborted records. */
export class MessageBatch implements Batch {
  readonly topic: string;
  readonly partition: number;
  readonly highWatermark: string;
  readonly fetchedOffset: string;
  readonly messages: KafkaMessage[];
  readonly #first: number;
  readonly #last: number;

  constructor(feed: PartitionFeed, position: number, messages: KafkaMessage[], first: number, last: number) {
    this.topic = feed.topic;
    this.partition = feed.partition;
    this.highWatermark = String(Math.max(feed.highWatermark, last + 1));
    this.fetchedOffset = String(position);
    this.messages = messages;
    this.#first = first;
    this.#last = last;
  }

  isEmpty(): boolean {
    return this.messages.length === 0;
  }

  firstOffset(): string {
    return String(this.#first);
  }

  lastOffset(): string {
    return String(this.#last);
  }

  offsetLag(): string {
    return String(Number(this.highWatermark) - 1 - this.#last);
  }

  offsetLagLow(): string {
    return String(Number(this.highWatermark) - 1 - this.#first);
  }

  /** The payload of START_BATCH_PROCESS. */
  summary(): object {
    const { topic, partition, highWatermark } = this;
    const lag = { offsetLag: this.offsetLag(), offsetLagLow: this.offsetLagLow() };
    const offsets = { firstOffset: this.firstOffset(), lastOffset: this.lastOffset() };
    return { topic, partition, highWatermark, ...lag, batchSize: this.messages.length, ...offsets };
  }
}

/**
 * Decodes the buffered records from the partition's position, and leaves them in the buffer.
 * @throws if the first record batch is unreadable. A later one only ends the batch.
 */
export async function readBatch(feed: PartitionFeed, maxBytes: number): Promise<MessageBatch> {
  const { position } = feed;
  const fetched = feed.peek(maxBytes);
  const messages: KafkaMessage[] = [];
  let memoryBytes = 0;
  let nextOffset = -1;
  for (const batch of fetched) {
    if (memoryBytes >= enoughMemoryBytes) break;
    try {
      if (!batch.isSkipped) {
        const header = checkedHeader(batch);
        const codecs = header.codecId === 0 ? [] : [await decompressed(batch, header)];
        const reader = new RecordReader(batch.bytes, header, { codecs, maxDecompressedBytes }, messageMaker(header));
        const read = reader.read();
        // The broker returns whole batches, even if the position is in the middle of one.
        for (const each of read)
          if (batch.baseOffset >= position || Number(each.offset) >= position) messages.push(each);
        memoryBytes += reader.memoryBytes;
      }
      nextOffset = batch.nextOffset;
    } catch (error) {
      if (nextOffset < 0) throw error;
      break;
    }
  }
  const { isSkipped, baseOffset } = fetched[0]!;
  const first = isSkipped || messages.length === 0 ? Math.max(position, baseOffset) : Number(messages[0]!.offset);
  return new MessageBatch(feed, position, messages, first, nextOffset - 1);
}

function checkedHeader({ bytes }: FetchedBatch): RecordBatchHeader {
  const header = readBatchHeader(bytes);
  if (header.magic !== recordBatchMagic)
    throw new Error('Its format is older than Kafka 0.11. Set SENDONCE_KAFKAJS_CONSUMER=kafkajs to read it.');
  if (crc32c(bytes.subarray(headerAt.attributes)) >>> 0 !== header.crc) throw new Error('Its checksum is wrong.');
  return header;
}

/** kafkajs's codecs are asynchronous, so the reader gets one that has the result already. */
async function decompressed({ bytes }: FetchedBatch, header: RecordBatchHeader): Promise<CompressionCodec> {
  const id = header.codecId as CompressionCodec['id'];
  // Compaction may have removed all records.
  const records = header.recordCount === 0 ? new Uint8Array() : await decompress(id, bytes.subarray(batchHeaderBytes));
  return { id, name: `CompressionCodecs[${id}]`, compress: (same) => same, decompress: () => records };
}

function messageMaker(header: RecordBatchHeader): (fields: RecordFields) => KafkaMessage {
  const baseOffset = Number(header.baseOffset);
  const isLogAppendTime = header.timestampType === 'LogAppendTime';
  const batchContext = {
    firstOffset: String(baseOffset),
    firstTimestamp: String(header.baseTimestampMs),
    partitionLeaderEpoch: header.partitionLeaderEpoch,
    inTransaction: header.isTransactional,
    isControlBatch: false,
    lastOffsetDelta: header.lastOffsetDelta,
    producerId: String(header.producerId),
    producerEpoch: header.producerEpoch,
    firstSequence: header.baseSequence,
    maxTimestamp: String(header.maxTimestampMs),
    timestampType: isLogAppendTime ? 1 : 0,
    magicByte: recordBatchMagic,
  };
  // Neighbours often share a timestamp, and printing one is a large part of a message's cost.
  let timestamp = isLogAppendTime ? batchContext.maxTimestamp : batchContext.firstTimestamp;
  let deltaMs = 0;
  return ({ offsetDelta, timestampDeltaMs, key, value, headers }) => {
    if (timestampDeltaMs !== deltaMs && !isLogAppendTime) {
      deltaMs = timestampDeltaMs;
      timestamp = String(header.baseTimestampMs + deltaMs);
    }
    return {
      magicByte: recordBatchMagic,
      attributes: 0,
      timestamp,
      offset: String(baseOffset + offsetDelta),
      key,
      value,
      headers: headers === null ? {} : headersOf(headers),
      isControlRecord: false,
      batchContext,
    } as KafkaMessage;
  };
}

/** A repeated name has an array of values. */
function headersOf(pairs: NonNullable<RecordFields['headers']>): IHeaders {
  const headers: Record<string, unknown> = {};
  for (const [name, bytes] of pairs) {
    const value = Object.hasOwn(headers, name) ? [headers[name], bytes].flat() : bytes;
    // Assigning this one would replace the prototype.
    if (name === '__proto__')
      Object.defineProperty(headers, name, { value, enumerable: true, writable: true, configurable: true });
    else headers[name] = value;
  }
  return headers as IHeaders;
}
