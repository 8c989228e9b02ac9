import { DedupConfigError } from './errors.ts';

export type HeaderValue = Uint8Array | string | null | undefined;

/**
 * Headers in any of the forms Node's Kafka clients use: an object (kafkajs, confluent's kafkajs API), a map
 * (`@platformatic/kafka`), pairs (producer-core, the memory broker), or one object per header (node-rdkafka).
 */
export type MessageHeaders =
  | Readonly<Record<string, HeaderValue | readonly HeaderValue[]>>
  | ReadonlyMap<string | Uint8Array, HeaderValue | readonly HeaderValue[]>
  | readonly (readonly [name: string | Uint8Array, value: HeaderValue])[]
  | readonly Readonly<Record<string, HeaderValue>>[];

/**
 * What is read of a consumed message. Structural, so that each client's own object fits without a copy and reaches
 * the handler as it is.
 */
export interface ConsumedMessage {
  readonly topic?: string | undefined;
  readonly partition?: number | undefined;
  readonly offset?: string | number | bigint | undefined;
  readonly key?: Uint8Array | string | null | undefined;
  readonly value?: Uint8Array | string | null | undefined;
  readonly headers?: MessageHeaders | null | undefined;
  readonly timestamp?: unknown;
}

/** Where a message lies in the log. Fields the client did not give are `null`. */
export interface MessageSource {
  readonly topic: string | null;
  readonly partition: number | null;
  readonly offset: bigint | null;
}

/**
 * Where a topic that holds other topics' messages, for retries say, has the name of the topic that a message was first written to: it is
 * the same for all of them, or a header of the message tells.
 */
export type OriginalTopic = string | { readonly header: string };

/** Where a message lies or lay, with the id of its topic where that is known. */
export interface LogPosition {
  readonly topic: string;
  readonly partition: number;
  readonly offset: bigint;
  readonly topicId?: string | undefined;
}

/** For clients whose messages lack topic and partition, such as kafkajs, where they are beside the message. */
export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
  /** What tells a topic from a later one of the same name, where the client knows it: for `commitOffsets`. */
  readonly topicId?: string | undefined;
  /** Who reads it. `commitOffsets` keeps that with the offset, so that whoever finds one knows whose it is. */
  readonly reader?: string | undefined;
  /**
   * With `commitOffsets`: the offset that earlier calls have stored for this partition. If the store has less, it has lost transactions: the
   * messages fail with {@link StoreBehindError}, and the offset does not move past the gap. Default: no check.
   */
  readonly expectedOffset?: bigint | undefined;
  /** Where the topic holds messages of others, to be tried again: as the option `originalTopics` says it. */
  readonly originalTopic?: OriginalTopic | undefined;
  /** In such a topic, for `onMissingKey: 'use-position'`: where a message without the header `sendonce-positions` first lay. */
  originalPosition?(message: ConsumedMessage): LogPosition | null;
}

/** Where `message` lies; `at` supplies what the message itself does not carry. */
export function sourceOf(message: ConsumedMessage, at?: TopicPartition): MessageSource {
  return {
    topic: message.topic ?? at?.topic ?? null,
    partition: message.partition ?? at?.partition ?? null,
    offset: message.offset === undefined ? null : offsetOf(message.offset),
  };
}

function offsetOf(offset: string | number | bigint): bigint {
  if (typeof offset === 'string' && !/^-?\d+$/.test(offset)) {
    throw new DedupConfigError(`offset: is ${JSON.stringify(offset)}; it must be a whole number`, ['offset']);
  }
  return BigInt(offset);
}

type HeaderObject = Readonly<Record<string, HeaderValue | readonly HeaderValue[]>>;

/** The values of the header `name`, in order; `undefined` or `null` for one without a value. Kafka's header names are case-sensitive and may repeat. */
export function headerValues(headers: MessageHeaders | null | undefined, name: string): HeaderValue[] {
  if (headers === null || headers === undefined) return [];
  if (!isArray(headers) && !(headers instanceof Map)) {
    const value = ownValue(headers as HeaderObject, name);
    return isArray(value) ? [...value] : [value as HeaderValue];
  }
  const found: HeaderValue[] = [];
  const take = (value: HeaderValue | readonly HeaderValue[]): void => {
    if (Array.isArray(value)) found.push(...value);
    else found.push(value as HeaderValue);
  };
  if (headers instanceof Map) {
    for (const [key, value] of headers) if (nameOf(key) === name) take(value);
    return found;
  }
  for (const header of headers as readonly unknown[]) {
    if (!isArray(header)) take(ownValue(header as HeaderObject, name));
    else if (nameOf(header[0] as string | Uint8Array) === name) take(header[1] as HeaderValue);
  }
  return found;
}

/** The names of a message's headers, each once. */
export function headerNames(headers: MessageHeaders | null | undefined): string[] {
  if (headers instanceof Map) return [...new Set(Array.from(headers.keys(), nameOf))];
  if (!isArray(headers)) return Object.keys(headers ?? {});
  const names = (headers as readonly unknown[]).flatMap((header) =>
    isArray(header) ? [nameOf(header[0] as string | Uint8Array)] : Object.keys(header as HeaderObject),
  );
  return [...new Set(names)];
}

function nameOf(name: string | Uint8Array): string {
  return typeof name === 'string' ? name : Buffer.from(name.buffer, name.byteOffset, name.byteLength).toString('utf8');
}

function ownValue(headers: HeaderObject, name: string): HeaderValue | readonly HeaderValue[] {
  return Object.hasOwn(headers, name) ? headers[name] : undefined;
}

function isArray(value: unknown): value is readonly unknown[] {
  return Array.isArray(value);
}
