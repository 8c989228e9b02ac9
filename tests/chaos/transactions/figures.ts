import { checkTransactions, type TransactionEvidence } from '@sendonce/simulation/transaction-checker';
import type { ReportedOutcome, TransactionOrder } from './client.ts';

/** A transaction as it was ordered, and what its client said of it. */
export interface ReportedTransaction extends TransactionOrder {
  /** `null`: nothing, until we stopped waiting. */
  outcome: ReportedOutcome | null;
}

/** A record as a reader of committed records got it. */
export interface SeenRecord {
  readonly partition: number;
  readonly offset: bigint;
  readonly value: string;
}

/** One chaos run in figures. What is wrong counts by transaction and kind. */
export interface TransactionFigures {
  readonly committed: number;
  readonly aborted: number;
  readonly unknown: number;
  readonly pending: number;
  /** Reported as committed, and not all of it is seen. */
  readonly lost: number;
  /** Reported or ordered as aborted, and something of it is seen. */
  readonly abortedSeen: number;
  readonly inPart: number;
  /** Records that are seen again, or before one that was sent earlier. */
  readonly repeated: number;
  readonly disorder: number;
}

/** Compares what read_committed consumers see with what the client reported. */
export function transactionFigures(
  reported: readonly ReportedTransaction[],
  seen: readonly SeenRecord[],
): TransactionFigures {
  const entries = reported.map(({ id, partitions, end, outcome }) => ({
    id,
    application: 'chaos',
    process: 1,
    records: partitions.map((partition, index) => ({ value: `${id}:${index}`, partition, offset: null })),
    consumed: null,
    mayCommit: end === 'commit',
    outcome,
  }));
  const byPartition = Map.groupBy(seen, ({ partition }) => partition);
  const views: TransactionEvidence['views'] = [...byPartition.values()].map((records) => ({
    visible: records.map(({ value, offset }) => ({ value, offset: Number(offset) })),
    open: [],
  }));
  const found = checkTransactions({ entries, views, positions: new Map() });
  const count = (property: string): number => found.filter((violation) => violation.property === property).length;
  const reportedAs = (outcome: ReportedOutcome | null): number =>
    reported.filter((each) => each.outcome === outcome).length;
  return {
    committed: reportedAs('committed'),
    aborted: reportedAs('aborted'),
    unknown: reportedAs('unknown'),
    pending: reportedAs(null),
    lost: count('what was committed is seen'),
    abortedSeen: count('what was aborted is not seen'),
    inPart: count('a transaction is seen whole or not at all'),
    repeated: count('a record is seen once'),
    disorder: count('records are seen in the order in which they were sent'),
  };
}
