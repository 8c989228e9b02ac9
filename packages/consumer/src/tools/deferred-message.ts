import { type DecodedRecord, decodeRecordBatch, readBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import { type ConsumerMessage, headersOf, type MessageHeaders } from '../model/message.ts';
import type { TopicPartition } from '../model/topic-partition.ts';

/** The lengths whose varint has one byte. */
const shortLength = 64;

interface Batch {
  readonly bytes: Buffer;
  records?: readonly DecodedRecord[];
}

/** Its batch is decoded only once more than its position is read. Decoding headers is most of the cost of reading dead letters. */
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

/** The messages of a batch that are in a range; `null` if it is compressed or compacted, and so must be decoded to tell. */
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

/** Returns a test that decodes nothing. It is false only for a message that lacks one of these as its key or as a header's value. */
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
