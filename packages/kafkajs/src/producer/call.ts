import { describe, longestTimerMs } from '@sendonce/foundation/option-reader';
import type { CompressionCodec } from '@sendonce/kafka-protocol/record-batch';
import type { ProducerRecord, RecordBytes } from '@sendonce/producer-core';
import { isForwarded } from '@sendonce/producer-core/transport';
import type { ICustomPartitioner, Message, ProducerBatch } from 'kafkajs-original';
import { nonRetriable } from '../errors.ts';
import { Codecs, DefaultPartitioner, LegacyPartitioner } from '../original.ts';
import { unknownOptionCheck } from '../unknown-options.ts';

export type Codec = Omit<CompressionCodec, 'decompress'>;

/** The options of one `send` or `sendBatch`. */
export interface CallOptions {
  readonly acks: -1 | 0 | 1;
  readonly timeoutMs: number;
  readonly codec: Codec | null;
}

/** A record and the message that it was made from, which the partitioner gets. */
export interface MessageRecord extends ProducerRecord {
  readonly message: Message;
}

export interface Call {
  readonly options: CallOptions;
  /** One list for each topic that has messages. */
  readonly recordsByTopic: readonly MessageRecord[][];
}

/** Consumed messages are often sent on as they are. */
const checkMessage = unknownOptionCheck(
  'A message',
  ['key', 'value', 'headers', 'partition', 'timestamp'],
  ['topic', 'offset', 'attributes', 'size', 'crc', 'magicByte', 'batchContext', 'isControlRecord'],
);

/** Validates a whole call before any of it is sent, with kafkajs's texts where it has one. */
export function readCall(batch: ProducerBatch, requiresAllAcks: boolean, partitioner: ICustomPartitioner): Call {
  const { acks = -1, timeout, compression, topicMessages = [] } = batch;
  if (!Array.isArray(topicMessages)) throw invalid('topicMessages', describe(topicMessages), 'an array');
  if (topicMessages.some(({ topic }) => !topic || typeof topic !== 'string')) throw nonRetriable('Invalid topic');
  if (requiresAllAcks && acks !== -1) {
    throw nonRetriable("Not requiring ack for all messages invalidates the idempotent producer's EoS guarantees");
  }
  // Any other partitioner may overrule a message's partition, and read fields of its own.
  const keepsPartition = partitioner === DefaultPartitioner || partitioner === LegacyPartitioner;
  const lists = topicMessages.map(({ topic, messages }) => {
    if (!Array.isArray(messages)) throw nonRetriable(`Invalid messages array [${messages}] for topic "${topic}"`);
    // Of the exact size: `push` would reserve 17 elements for each pending call.
    const records = new Array<MessageRecord>(messages.length);
    for (let index = 0; index < records.length; index++)
      records[index] = toRecord(topic, messages[index]!, keepsPartition);
    return records;
  });
  const isOneTopic = lists.length === 1 && lists[0]!.length > 0;
  const recordsByTopic = isOneTopic ? lists : [...Map.groupBy(lists.flat(), ({ topic }) => topic).values()];
  const options = { acks: readAcks(acks), timeoutMs: readTimeout(timeout), codec: readCodec(compression) };
  return { options, recordsByTopic };
}

export const invalid = (field: string, given: string, expected: string): Error =>
  nonRetriable(`Invalid ${field}: expected ${expected}, not ${given}`);

/** kafkajs also takes numbers as text, as they come from the environment, and timestamps as dates. */
export function readInteger(field: string, given: unknown, min: number, max: number): number {
  const value =
    (typeof given === 'string' && given !== '') || typeof given === 'bigint' || given instanceof Date
      ? Number(given)
      : given;
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value;
  throw invalid(field, describe(given), `an integer from ${min} to ${max}`);
}

const readAcks = (acks: unknown) => readInteger('acks', acks, -1, 1) as CallOptions['acks'];
const readTimeout = (timeout: unknown): number => readInteger('timeout', timeout ?? 30_000, 0, longestTimerMs);

/** By compression type. Each is kept until another factory is registered, because calls share batches only with the same codec. */
const codecs = new Map<number, { readonly factory: unknown; readonly codec: Codec }>();

/** @throws {KafkaJSNotImplemented} if no codec is registered in `CompressionCodecs`. */
function readCodec(compression: unknown): Codec | null {
  const id = readInteger('compression', compression ?? 0, 0, 4) as Codec['id'] | 0;
  if (id === 0) return null;
  const factory = Codecs[id];
  if (typeof factory !== 'function') throw invalid(`CompressionCodecs[${id}]`, describe(factory), 'a function');
  const known = codecs.get(id);
  if (known?.factory === factory) return known.codec;
  const registered = factory();
  const codec: Codec = {
    id,
    name: `CompressionCodecs[${id}]`,
    compress: (bytes) => registered.compress({ buffer: bytes as Buffer }),
  };
  codecs.set(id, { factory, codec });
  return codec;
}

function toRecord(topic: string, message: Message, keepsPartition: boolean): MessageRecord {
  if (message?.value === undefined) {
    throw nonRetriable(`Invalid message without value for topic "${topic}": ${JSON.stringify(message)}`);
  }
  if (keepsPartition) checkMessage(message);
  const { key, value, headers, partition, timestamp } = message;
  // The producer does not call a partitioner for a forwarded record, such as a dead letter that is replayed.
  const hasPartition = partition != null && (keepsPartition || isForwarded({ topic, key, value }));
  return {
    topic,
    key: readBytes('key', key ?? null),
    value: readBytes('value', value),
    headers: headers ? readHeaders(headers) : undefined,
    timestamp: timestamp ? readInteger('message timestamp', timestamp, 0, Number.MAX_SAFE_INTEGER) : undefined,
    partition: hasPartition ? readInteger('message partition', partition, 0, 2 ** 31 - 1) : undefined,
    message,
  };
}

function readHeaders(headers: unknown): [string, RecordBytes][] {
  if (
    typeof headers !== 'object' ||
    (Symbol.iterator in headers! && Array.from(headers as Iterable<unknown>).length > 0)
  ) {
    throw invalid(
      'message headers',
      typeof headers === 'object' ? 'a collection' : typeof headers,
      'an object of names and values',
    );
  }
  const pairs: [string, RecordBytes][] = [];
  for (const [name, values] of Object.entries(headers!)) {
    for (const value of Array.isArray(values) ? values : [values])
      pairs.push([name, readBytes(`header "${name}"`, value)]);
  }
  return pairs;
}

function readBytes(field: string, given: unknown): RecordBytes {
  if (typeof given === 'string' || given === null || given instanceof Uint8Array) return given;
  throw invalid(`message ${field}`, typeof given, 'a string, a Buffer or null');
}
