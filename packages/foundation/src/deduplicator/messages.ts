import type { ConcurrentCheckpoint, OffsetCheckpoint } from './offsets.ts';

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
 * The fields that are read from a consumed message. The type is structural, so each client's own
 * object fits and reaches the handler uncopied.
 */
export interface ConsumedMessage {
  readonly topic?: string | undefined;
  readonly partition?: number | undefined;
  readonly offset?: string | number | bigint | undefined;
  readonly key?: Uint8Array | string | null | undefined;
  readonly value?: Uint8Array | string | null | undefined;
  /**
   * The decoded value, which `@sendonce/consumer` sets when it has a `decode` option. If `value` is not JSON, as with Avro, JSON pointers
   * are resolved in the decoded value, and two messages with equal decoded values count as the same payload.
   */
  readonly decodedValue?: unknown;
  readonly headers?: MessageHeaders | null | undefined;
  readonly timestamp?: unknown;
}

/** A message's position in the log. Fields that the client did not supply are `null`. */
export interface MessageSource {
  readonly topic: string | null;
  readonly partition: number | null;
  readonly offset: bigint | null;
}

/**
 * The original topic of the messages in a retry or dead-letter topic: a fixed name, or the header
 * that carries it.
 */
export type OriginalTopic = string | { readonly header: string };

/** A message's current or earlier position, with its topic ID if known. */
export interface LogPosition {
  readonly topic: string;
  readonly partition: number;
  readonly offset: bigint;
  readonly topicId?: string | undefined;
}

/**
 * Where messages were read, which the messages of clients such as KafkaJS do not say, and what else a consumer tells a deduplicator about them.
 */
export interface ReadPosition {
  readonly topic: string;
  readonly partition: number;
  /** The topic ID, if the Kafka client knows it. With the ID, `commitOffsets` can distinguish a recreated topic from the old one. */
  readonly topicId?: string | undefined;
  /** Text that identifies the consumer that read the messages. `commitOffsets` stores it with the offset. */
  readonly reader?: string | undefined;
  /**
   * With `commitOffsets`, the offset that earlier calls have stored for this partition. After you have handled record 120, pass `121n`
   * with the next record.
   *
   * If the store has a lower offset, it has lost transactions. The events then fail with `StoreBehindError`, and the stored offset
   * does not advance past the lost ones. Seek back to the error's `stored`. If that is `null`, the store has no offset for the partition,
   * so seek to where your process began reading.
   * @defaultValue no check
   */
  readonly expectedOffset?: bigint | undefined;
  /**
   * For a retry or dead-letter topic: its messages' original topic, as in the `originalTopics`
   * option.
   */
  readonly originalTopic?: OriginalTopic | undefined;
  /**
   * Returns the original position of a message in a retry or dead-letter topic. It is called with `onMissingKey: 'use-position'`, for a
   * message without the `sendonce-positions` header.
   */
  originalPosition?(message: ConsumedMessage): LogPosition | null;
  /**
   * The partition's next message, if it will probably be passed to `process` as soon as this call resolves. To save a round trip, the
   * Postgres and Redis stores then claim its key as they commit or mark the current message, and release the key if the message does not
   * follow within milliseconds. The next message must not change meanwhile, but need not have its `decodedValue` yet.
   */
  readonly next?: ConsumedMessage | undefined;
  /**
   * Whether `next` is still expected at once. With a lease store, it is called when the handler has ended, and again after the mark.
   * @defaultValue `next` is expected
   */
  readonly isNextDue?: (() => boolean) | undefined;
  /**
   * Identifies one reading of the partition: the consumer replaces this object at each seek and assignment. Suppose that a handler has
   * finished, a lease store has then lost its key, and the message arrives again. In the same reading that is a retry, so the handler does not
   * run again. In a new one the message is being reread on purpose, so it does.
   */
  readonly token?: object | undefined;
  /**
   * True if the handler never modifies the message objects that it receives. The deduplicator then need not save their fields in order to
   * restore them before a retry.
   */
  readonly isCopied?: boolean | undefined;
  /**
   * True if the client's `onGiveUp` runs in the handler's place. That is noted with the key.
   * @hidden
   */
  readonly isGiveUp?: boolean | undefined;
  /**
   * An object that is replaced each time the partition is assigned to the consumer. Setting it enables the recording of the handler's
   * external calls, so it is set only if the handler can make such calls through the sendonce client.
   */
  readonly assignment?: object | undefined;
  /** The consumer's group ID, given with `assignment`. It is recorded with the handler's external calls, for `sendonce skip`. */
  readonly groupId?: string | undefined;
  /**
   * The partition's checkpoint from `createCheckpoint`. With it, a transaction can skip storing its offset, and the checkpoint stores the
   * offset later. Requires `reader` and `expectedOffset`.
   */
  readonly checkpoint?: OffsetCheckpoint | undefined;
  /**
   * The partition's checkpoint from `createConcurrentCheckpoint`, for a single message. Its transaction stores no offset, and may run
   * concurrently with others of its partition.
   */
  readonly concurrent?: ConcurrentCheckpoint | undefined;
}
