// A coordinator refuses an epoch in the same way whether its transaction timed out or a successor, a newer producer, took the
// transactional ID (rule X5). Mistaking a successor for a timeout harms it in two ways:
//
// - The old producer requests the next epoch. The coordinator aborts any open transaction before it checks that request's epoch,
//   and before Kafka 4.0 that abort fences the successor too.
// - The old pool replaces its producer, which takes the ID back.
//
// The epoch alone does not decide: a timeout adds one to it, and so does a successor that found no open transaction. So these
// functions also read the state from DescribeTransactions. An aborted transaction or an unknown state shows no successor,
// because a process that wrongly assumed one would stop permanently.

import type { ProducerIdentity } from '@sendonce/kafka-protocol/transport';

/** What the coordinator reports about a transactional ID. */
export interface DescribedId {
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly transactionState: string;
  readonly transactionStartTimeMs: bigint;
}

/** The producer's identity, and the ways in which the producer itself may have caused the next epoch. */
export interface OwnEpoch extends ProducerIdentity {
  readonly mayHaveTimedOut: boolean;
  /**
   * An InitProducerId is unconfirmed. A coordinator that has restarted or moved does not recognise its retry.
   * @limit Kafka transactions: If the response to a request for a new epoch is lost, and the coordinator then restarts, Kafka 3
   * can refuse the retry. Transactions then fail with `PRODUCER_FENCED`, even in a transaction pool that has no successor.
   * Restart the process.
   */
  readonly mayHaveRenewed: boolean;
  /** A commit is unconfirmed, and the transaction version is 2, in which a commit bumps the epoch. */
  readonly mayHaveCommitted: boolean;
}

/**
 * Whether a successor runs transactions, which a request for the next epoch could abort. `unclear` lasts until the open
 * transaction ends. `first` is the first of a series of descriptions, and `latest` the last.
 * @limit Kafka transactions: An old producer that has not seen its successor aborts the successor's open transaction when it
 * requests a new epoch. On Kafka 3, that fences both. It makes the request after an abort, a lost response or an idle hour.
 * Transactions stay atomic. Stop the old process, and restart the successor.
 */
export function successorActivity(own: OwnEpoch, latest: DescribedId, first = latest): 'active' | 'none' | 'unclear' {
  // The coordinator refuses another producer ID without aborting anything.
  if (latest.producerId !== own.producerId || latest.producerEpoch <= own.epoch) return 'none';
  const isNextEpoch = latest.producerEpoch === own.epoch + 1;
  switch (latest.transactionState) {
    case 'PrepareCommit':
    case 'CompleteCommit':
      return isNextEpoch && own.mayHaveCommitted ? 'none' : 'active';
    case 'Ongoing':
      if (!isNextEpoch || latest.transactionStartTimeMs !== first.transactionStartTimeMs) return 'active';
      // A coordinator that aborts our transaction shows it under the next epoch until it has written the abort.
      return own.mayHaveTimedOut || own.mayHaveRenewed ? 'unclear' : 'active';
    default:
      return 'none';
  }
}

/**
 * Whether another producer holds the ID, given that the coordinator has refused this one the next epoch.
 * @limit Kafka transactions: Kafka reports a transaction's timeout and a successor with the same error, and the coordinator's
 * state does not always tell them apart. So after a timeout, an old transaction pool can take its ID back, and fence its
 * successor. That happens if the coordinator does not answer `DescribeTransactions`, as before Kafka 3.0, or reports an unknown
 * state. It happens if the successor's latest transaction was aborted, or if it has run none yet while the old producer's
 * request for a new epoch is unconfirmed. It also happens if the successor starts after the old producer has stopped with
 * `TRANSACTION_TIMEOUT`, and before the old pool's next call. Transactions stay atomic. Stop the old process, and restart the
 * successor.
 */
export function hasSuccessor(own: OwnEpoch, described: DescribedId): boolean {
  if (described.producerId !== own.producerId || described.producerEpoch !== own.epoch + 1) return true;
  if (described.transactionState === 'Empty') return !own.mayHaveRenewed;
  // The coordinator refuses an epoch only while no transaction is open, so one that is open now is not ours.
  return successorActivity(own, described) !== 'none';
}
