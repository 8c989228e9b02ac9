import type { GroupMetadata } from './handler.ts';
import type { ConsumerMessage } from './message.ts';
import type { MovedRecord } from './moved-record.ts';

/**
 * A message whose offset a transaction commits. To commit a bare position, as after a seek, the consumer passes a placeholder that has
 * `nextOffset` and no content, and whose `offset` may be -1.
 */
type ConsumedMessage = ConsumerMessage & {
  readonly nextOffset?: bigint | undefined;
};

/** The part of a transaction that the consumer uses. Handlers get the whole transaction. */
export interface OffsetTransaction {
  /** Aborted, with the reason, as soon as the transaction can no longer commit. */
  readonly signal: AbortSignal;
  send(record: MovedRecord): Promise<unknown>;
  consumed(group: GroupMetadata, messages: readonly ConsumedMessage[]): void;
}

/** The part of a transactional producer, or a pool of them, that the consumer uses. */
export interface TransactionRunner<Transaction extends OffsetTransaction = OffsetTransaction> {
  /**
   * Runs `work` in a transaction and commits it. Rejects with an error whose `outcome` is `unknown` if the commit got no response. The
   * consumer sets `background` for a single producer's transaction that only commits offsets. The application's own transactions then wait
   * for that one instead of being rejected.
   */
  transaction(work: (tx: Transaction) => Promise<void>, options?: { readonly background?: boolean }): Promise<unknown>;
  /**
   * Tells a single producer from a pool; the consumer never calls it. A single producer, which runs one transaction at a time, has `begin`.
   * A pool, which runs several, does not.
   */
  readonly begin?: unknown;
}
