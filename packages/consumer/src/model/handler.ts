import type { ConsumerMessage } from './message.ts';

/** Who a consumer is in its group: what a transaction needs that commits offsets for it (KIP-447). */
export interface GroupMetadata {
  readonly groupId: string;
  readonly memberId: string;
  readonly generationId: number;
  readonly groupInstanceId: string | null;
  /** To be committed with the offsets of the handler's partition; `tx.consumed` does so. Absent with `from: 'earliest'`. */
  readonly offsetMetadata?: string | undefined;
}

/** What a handler is told beside its message. */
export interface MessageContext {
  /**
   * Aborted when the partition is given up or the consumer closes. The handler may end within `drainTimeoutMs`, and then its message is
   * committed; what takes longer is handled again by the next owner. With the option `transactions` also aborted when the transaction can't be
   * committed any more.
   */
  readonly signal: AbortSignal;
  /** 1 the first time, 2 for the first retry, and so on. */
  readonly attempt: number;
  /**
   * For `tx.consumed(group, messages)` in a transaction: what was written and how far the group got are committed together. A member that has
   * lost the partition meanwhile is refused.
   */
  readonly group: GroupMetadata;
}

/**
 * Handles one message. Its offset is committed after what it returns has resolved; what it throws is a failure (rule H3). `Claim` is what the
 * option `dedup` adds to the context.
 */
export type MessageHandler<Claim = unknown> = (message: ConsumerMessage, context: MessageContext & Claim) => unknown;

/** What `handleBatch` gets in addition. */
export interface BatchMarks {
  /**
   * Says that the effect of one of the handler's messages is done for good: if the handler throws, it does not get that message again. With a
   * Redis deduplicator, await the promise, which never rejects, and a crash does not repeat the message either. In a Postgres or Kafka
   * transaction this does nothing, since the effects roll back. A call after the handler has ended is ignored.
   */
  markDone(message: ConsumerMessage): Promise<void>;
}

/**
 * Handles many messages of one partition, in order. All of them are committed after what it returns has resolved. When it throws, the batch is
 * halved until the message is found that makes it fail; so what it did before it threw should either not last, as in a transaction, or be marked with {@link BatchMarks.markDone}.
 * With the option
 * `dedup` it gets only those that were not handled before, and one with a conflicting or missing key doesn't hold back the others of its batch.
 */
export type BatchHandler<Claim = unknown> = (
  messages: readonly ConsumerMessage[],
  context: MessageContext & Claim,
) => unknown;
