import type { GroupMetadata } from './handler.ts';
import type { ConsumerMessage } from './message.ts';
import type { MovedRecord } from './moved-record.ts';

/** A message whose offset is committed. One that only stands for a position, as after a seek, has `nextOffset` and no content, and may have `offset` -1. */
type ConsumedMessage = ConsumerMessage & {
  readonly nextOffset?: bigint | undefined;
};

/** What is needed of a transaction; handlers get all of it. */
export interface OffsetTransaction {
  /** Aborted, with the reason, as soon as the transaction can't be committed any more. */
  readonly signal: AbortSignal;
  send(record: MovedRecord): Promise<unknown>;
  consumed(group: GroupMetadata, messages: readonly ConsumedMessage[]): void;
}

/** A producer with a `transactionalId`, or a pool of them: what is needed of it. */
export interface TransactionRunner<Transaction extends OffsetTransaction = OffsetTransaction> {
  /**
   * Rejects with an error whose `outcome` is `unknown` if the commit got no response. A single producer gets `background` for a
   * transaction that only commits offsets.
   */
  transaction(work: (tx: Transaction) => Promise<void>, options?: { readonly background?: boolean }): Promise<unknown>;
  /** A single producer has it, and one transaction at a time. A pool has not, and several. */
  readonly begin?: unknown;
}
