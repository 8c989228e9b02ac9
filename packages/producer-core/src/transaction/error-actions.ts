import { protocolErrorCodes as code } from '@sendonce/kafka-protocol';

// NOT_COORDINATOR does not mean that a commit failed (X2). The next coordinator may have the record and complete it.

/** The purpose of a coordinator request. `commit` and `abort` are both EndTxn, and a `lookup` changes nothing. */
export type Operation = 'lookup' | 'identity' | 'partitions' | 'group' | 'offsets' | 'commit' | 'abort';

// See rule X5 (telling a timeout from fencing).
/**
 * - `again`: retry after a backoff.
 * - `soon`: the previous transaction's markers are still being written; retry after a short backoff.
 * - `elsewhere`: look up the coordinator again, then retry.
 * - `abort`: the transaction can no longer commit. Abort it; the producer stays usable.
 * - `renew`: no transaction is open under this epoch. Request the next epoch; that response shows why.
 * - `refused`: no epoch can be obtained.
 */
export type ErrorAction = 'done' | 'again' | 'soon' | 'elsewhere' | 'abort' | 'renew' | 'refused';

/** Errors that are retriable for every request. */
const retriable: ReadonlyMap<number, ErrorAction> = new Map([
  [code.COORDINATOR_LOAD_IN_PROGRESS, 'again'],
  [code.NETWORK_EXCEPTION, 'again'],
  [code.NOT_CONTROLLER, 'again'],
  [code.THROTTLING_QUOTA_EXCEEDED, 'again'],
  // The request may or may not have taken effect.
  [code.UNKNOWN_SERVER_ERROR, 'again'],
  [code.CONCURRENT_TRANSACTIONS, 'soon'],
  [code.REQUEST_TIMED_OUT, 'elsewhere'],
  [code.BROKER_NOT_AVAILABLE, 'elsewhere'],
  [code.COORDINATOR_NOT_AVAILABLE, 'elsewhere'],
  [code.NOT_COORDINATOR, 'elsewhere'],
]);

/**
 * A new topic takes a moment to reach all brokers. OPERATION_NOT_ATTEMPTED is caused by another partition, whose code decides.
 */
const ofPartitions: ReadonlyMap<number, ErrorAction> = new Map([
  [code.UNKNOWN_TOPIC_OR_PARTITION, 'again'],
  [code.OPERATION_NOT_ATTEMPTED, 'again'],
]);

/**
 * Fencing is not yet fatal here: the coordinator returns the same codes for a timed-out transaction as for a newer producer. Only
 * in the first case does it then grant the next epoch.
 */
const ofCommit: ReadonlyMap<number, ErrorAction> = new Map([
  [code.TRANSACTION_ABORTABLE, 'abort'],
  [code.INVALID_TXN_STATE, 'renew'],
  [code.INVALID_PRODUCER_EPOCH, 'renew'],
  [code.PRODUCER_FENCED, 'renew'],
  [code.INVALID_PRODUCER_ID_MAPPING, 'renew'],
  [code.UNKNOWN_PRODUCER_ID, 'renew'],
  [code.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, 'renew'],
  [code.INVALID_REQUEST, 'renew'],
  [code.UNSUPPORTED_VERSION, 'renew'],
]);

interface Column {
  readonly own: ReadonlyMap<number, ErrorAction>;
  /** What every other error means. */
  readonly others: ErrorAction;
}

const nothing: ReadonlyMap<number, ErrorAction> = new Map();

const columns: Readonly<Record<Operation, Column>> = {
  lookup: { own: nothing, others: 'refused' },
  identity: { own: nothing, others: 'refused' },
  partitions: { own: ofPartitions, others: 'abort' },
  group: { own: nothing, others: 'abort' },
  offsets: { own: ofPartitions, others: 'abort' },
  // An unexpected code does not mean that the commit failed, so it is retried until the deadline (X2).
  commit: { own: ofCommit, others: 'again' },
  // It will never be committed, so at the latest the transaction timeout aborts it.
  abort: { own: nothing, others: 'renew' },
};

// See rule X4 (both versions of the transaction protocol).
/** The action for an error code in the response to `operation`. */
export function actionFor(operation: Operation, errorCode: number): ErrorAction {
  if (errorCode === code.NONE) return 'done';
  const { own, others } = columns[operation];
  return retriable.get(errorCode) ?? own.get(errorCode) ?? others;
}

/** Picks the deciding code among a response's partitions: the first non-retriable error, else the first error. */
export function decidingCode(operation: Operation, errorCodes: readonly number[]): number {
  const isFinal = (errorCode: number): boolean =>
    ['abort', 'renew', 'refused'].includes(actionFor(operation, errorCode));
  return errorCodes.find(isFinal) ?? errorCodes.find((errorCode) => errorCode !== code.NONE) ?? code.NONE;
}
