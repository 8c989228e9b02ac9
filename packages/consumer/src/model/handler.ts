import type { ConsumerMessage } from './message.ts';

/**
 * The member's identity, which a transaction needs to commit its offsets (KIP-447). Java's
 * `ConsumerGroupMetadata`.
 */
export interface GroupMetadata {
  readonly groupId: string;
  readonly memberId: string;
  readonly generationId: number;
  readonly groupInstanceId: string | null;
  /**
   * The metadata string to commit with the offsets of the handler's partition. `tx.consumed` includes it in its commit. It is absent with
   * `from: 'earliest'`.
   */
  readonly offsetMetadata?: string | undefined;
}

/** A handler's second argument. */
export interface MessageContext {
  /**
   * Aborted when the partition is revoked or the consumer closes. If the handler finishes within
   * `drainTimeoutMs`, its offset is committed; otherwise the next owner handles the message again.
   * With `transactions`, also aborted when the transaction can no longer commit.
   */
  readonly signal: AbortSignal;
  /** The number of this attempt: 1 the first time, 2 for the first retry, and so on. */
  readonly attempt: number;
  /**
   * This member's identity. Pass it to `tx.consumed(group, messages)`, which commits the offsets atomically with the transaction's records.
   * A member that has lost the partition is fenced.
   */
  readonly group: GroupMetadata;
}

// See rule H3 (retries and dead letters).
/**
 * Handles one message. Its offset is committed after the returned promise resolves; a throw or
 * rejection goes to the failure policy. `Claim` is what the `dedup` option adds to the
 * context, and `Value` what the `decode` option returns.
 */
export type MessageHandler<Claim = unknown, Value = Buffer | null> = (
  message: ConsumerMessage<Value>,
  context: MessageContext & Claim,
) => unknown;

/** Additional context for `handleBatch`. */
export interface BatchMarks<Value = Buffer | null> {
  /**
   * Marks a message's effect as complete: if the handler then throws, it does not get that message
   * again. With a Redis deduplicator, await the promise, which never rejects, and a crash does not
   * repeat the message either. In a Postgres or Kafka transaction this does nothing, since the
   * effects roll back. A call after the handler has ended is ignored.
   */
  markDone(message: ConsumerMessage<Value>): Promise<void>;
}

/**
 * Handles a batch of messages from one partition, in order. All are committed after the returned
 * promise resolves. If it throws, the batch is bisected to isolate the failing message, so earlier
 * effects must either roll back, as in a transaction, or be marked with
 * {@link BatchMarks.markDone}. With `dedup` it gets only new messages, and a conflicting or missing
 * key does not block the rest of the batch.
 */
export type BatchHandler<Claim = unknown, Value = Buffer | null> = (
  messages: readonly ConsumerMessage<Value>[],
  context: MessageContext & Claim,
) => unknown;
