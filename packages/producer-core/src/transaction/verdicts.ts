import { protocolErrorCodes as code } from '@sendonce/kafka-protocol';

/** What a coordinator is asked for. `commit` and `abort` are both EndTxn. */
export type Errand = 'identity' | 'partitions' | 'group' | 'offsets' | 'commit' | 'abort';

/**
 * - `again`: asked again after a pause.
 * - `soon`: the markers of the transaction before are still being written: asked again after a short one.
 * - `elsewhere`: the coordinator is looked up before it is asked again.
 * - `abort`: the transaction can't be committed any more. It is aborted, and the producer goes on.
 * - `renew`: nothing is open under this epoch any more. The next one is asked for, and that answer says why (X5).
 * - `refused`: there is no epoch to be had.
 */
export type Verdict = 'done' | 'again' | 'soon' | 'elsewhere' | 'abort' | 'renew' | 'refused';

/** What passes by itself, whatever was asked for. */
const passing: ReadonlyMap<number, Verdict> = new Map([
  [code.COORDINATOR_LOAD_IN_PROGRESS, 'again'],
  [code.NETWORK_EXCEPTION, 'again'],
  [code.NOT_CONTROLLER, 'again'],
  [code.THROTTLING_QUOTA_EXCEEDED, 'again'],
  // It did something, or nothing.
  [code.UNKNOWN_SERVER_ERROR, 'again'],
  [code.CONCURRENT_TRANSACTIONS, 'soon'],
  [code.REQUEST_TIMED_OUT, 'elsewhere'],
  [code.BROKER_NOT_AVAILABLE, 'elsewhere'],
  [code.COORDINATOR_NOT_AVAILABLE, 'elsewhere'],
  [code.NOT_COORDINATOR, 'elsewhere'],
]);

/** A new topic takes a moment to be known everywhere. A partition was not tried because of another one, whose code says what to do. */
const ofPartitions: ReadonlyMap<number, Verdict> = new Map([
  [code.UNKNOWN_TOPIC_OR_PARTITION, 'again'],
  [code.OPERATION_NOT_ATTEMPTED, 'again'],
]);

/**
 * A fence is not final here: a coordinator that aborted a transaction for its age answers the same as one that knows a newer producer. Only
 * one of them then gives the next epoch.
 */
const ofCommit: ReadonlyMap<number, Verdict> = new Map([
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
  readonly own: ReadonlyMap<number, Verdict>;
  /** What every other error means. */
  readonly others: Verdict;
}

const nothing: ReadonlyMap<number, Verdict> = new Map();

const columns: Readonly<Record<Errand, Column>> = {
  identity: { own: nothing, others: 'refused' },
  partitions: { own: ofPartitions, others: 'abort' },
  group: { own: nothing, others: 'abort' },
  offsets: { own: ofPartitions, others: 'abort' },
  // An answer that makes no sense is no “no”: it is asked again, for as long as there is time (X2).
  commit: { own: ofCommit, others: 'again' },
  // Nobody will commit it, so it is aborted at the latest when its time is over.
  abort: { own: nothing, others: 'renew' },
};

/** What an answer means for what was asked (X4). */
export function verdictOn(errand: Errand, errorCode: number): Verdict {
  if (errorCode === code.NONE) return 'done';
  const { own, others } = columns[errand];
  return passing.get(errorCode) ?? own.get(errorCode) ?? others;
}

/** An answer has a code for each partition: the one that decides is the first that does not pass by itself, else the first error. */
export function decidingCode(errand: Errand, errorCodes: readonly number[]): number {
  const isFinal = (errorCode: number): boolean => ['abort', 'renew', 'refused'].includes(verdictOn(errand, errorCode));
  return errorCodes.find(isFinal) ?? errorCodes.find((errorCode) => errorCode !== code.NONE) ?? code.NONE;
}
