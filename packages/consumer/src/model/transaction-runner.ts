import type { GroupMetadata } from './handler.ts';
import type { ConsumerMessage } from './message.ts';
import type { MovedRecord } from './moved-record.ts';

/** A message whose offset is committed. One that only stands for a position, as after a seek, has `nextOffset` and no content, and may have `offset` -1. */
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
   * Rejects with an error whose `outcome` is `unknown` if the commit got no response. A single producer gets `background` for a
   * transaction that only commits offsets.
   */
  transaction(work: (tx: Transaction) => Promise<void>, options?: { readonly background?: boolean }): Promise<unknown>;
  /**
   * Present on a single producer, which runs one transaction at a time. Absent on a pool, which
   * runs several.
   */
  readonly begin?: unknown;
}
