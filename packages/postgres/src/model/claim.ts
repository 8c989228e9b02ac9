import type { CallRecords } from './call-records.ts';

/** The keys that a deduplicator has claimed for an attempt, from which those of its events and calls are derived. */
export interface Claim {
  /** False with a lease store. */
  readonly hasTransaction: boolean;
  /** The headers of each of its messages, as pairs. */
  readonly headers: () => unknown;
  /** The key of the next record with this subject that results from `message`; `null` if the message is not known. */
  nextKey(message: object | undefined, subject: string): string | null;
  /** For a single message: its business key. */
  readonly eventKey: string;
  /** For a single message: the idempotency key of its external call of this name. */
  callKey(name: string): string;
  /** For a single message: where its external calls are recorded; `null` if the store keeps none. */
  readonly callRecords: CallRecords | null;
}
