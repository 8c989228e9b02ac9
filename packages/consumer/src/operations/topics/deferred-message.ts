import { type DecodedRecord, decodeRecordBatch, readBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import { type ConsumerMessage, headersOf, type MessageHeaders } from '../../model/message.ts';
import type { TopicPartition } from '../../model/topic-partition.ts';

/** A record encodes a length below this in one byte, which as a zigzag varint is twice the length. */
const shortLength = 64;

interface Batch {
  readonly bytes: Buffer;
  records?: readonly DecodedRecord[];
}

/**
 * A message whose batch is decoded only when something other than its topic, partition or offset is read. This saves decoding headers,
 * which is most of the cost of reading dead letters.
 */
class DeferredMessage implements ConsumerMessage {
  readonly topic: string;
  readonly partition: number;
  readonly offset: bigint;
  readonly #batch: Batch;
  readonly #index: number;
  #headers: MessageHeaders | undefined;

  constructor({ topic, partition }: TopicPartition, offset: number, batch: Batch, index: number) {
    this.topic = topic;
    this.partition = partition;
    this.offset = BigInt(offset);
    this.#batch = batch;
    this.#index = index;
  }

  get timestamp(): number {
    return this.#record.timestamp;
  }

  get key(): Buffer | null {
    return this.#record.key;
  }

  get value(): Buffer | null {
    return this.#record.value;
  }

  get headers(): MessageHeaders {
    this.#headers ??= headersOf(this.#record.headers);
    return this.#headers;
  }

  get #record(): DecodedRecord {
    this.#batch.records ??= decodeRecordBatch(this.#batch.bytes).records;
    return this.#batch.records[this.#index]!;
  }

  static bytesOf(message: ConsumerMessage): Buffer | null {
    return #batch in message ? message.#batch.bytes : null;
  }
}

/**
 * Returns a batch's messages within `range`, without decoding them. Returns `null` for a compressed or compacted batch, which has to be
 * decoded at once.
 */
export function deferredMessagesOf(
  bytes: Buffer,
  range: TopicPartition & { readonly from: number; readonly to: number },
): ConsumerMessage[] | null {
  const { codecId, baseOffset, recordCount, lastOffsetDelta } = readBatchHeader(bytes);
  if (codecId !== 0 || recordCount !== lastOffsetDelta + 1 || recordCount > bytes.length) return null;
  const [batch, base] = [{ bytes }, Number(baseOffset)];
  const messages: ConsumerMessage[] = [];
  for (let offset = Math.max(base, range.from); offset < Math.min(base + recordCount, range.to); offset++)
    messages.push(new DeferredMessage(range, offset, batch, offset - base));
  return messages;
}

/**
 * Returns a quick filter that searches the raw bytes of a message's batch. If it returns false, the message certainly lacks one of `fields`
 * as its key or a header's value. If it returns true, the message still has to be checked.
 */
export function mayHave(fields: readonly Buffer[]): (message: ConsumerMessage) => boolean {
  const encoded = fields.map((each) =>
    each.length < shortLength ? Buffer.concat([Buffer.of(2 * each.length), each]) : each,
  );
  let searched: Buffer | null = null;
  let isFound = true;
  return (message) => {
    const bytes = DeferredMessage.bytesOf(message);
    if (bytes !== searched) isFound = bytes === null || encoded.every((each) => bytes.includes(each));
    searched = bytes;
    return isFound;
  };
}
