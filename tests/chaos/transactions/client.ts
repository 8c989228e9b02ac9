/** One transaction to be made: a record `ID:INDEX` for each of its partitions. */
export interface TransactionOrder {
  readonly id: number;
  readonly partitions: readonly number[];
  readonly end: 'commit' | 'abort';
}

/** What a client says of a transaction. */
export type ReportedOutcome = 'committed' | 'aborted' | 'unknown';

/**
 * One transaction after the other, under one transactional id. Errors are treated as the client's documentation asks for, and where a producer is
 * finished, another one with the same id takes its place.
 */
export interface TransactionalClient {
  /** Never rejects. */
  transact(order: TransactionOrder): Promise<ReportedOutcome>;
  /** Ends it, whatever is still pending. */
  close(): Promise<void>;
}

export interface TransactionalSetup {
  readonly bootstrap: readonly string[];
  readonly topic: string;
  readonly transactionTimeoutMs: number;
}

/** For clients other than ours, in their favour: with the 30 s that they come with they would miss most of a short chaos run. */
export const requestTimeoutMs = 5_000;
