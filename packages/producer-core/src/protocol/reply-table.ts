import { protocolErrorCodes as code, protocolErrorName } from '@sendonce/kafka-protocol';

// See rule C11 (one action for each error code).
/**
 * How the producer handles each error code of a produce response. A code without a row is `refused`, with `effect:
 * 'maybe'`.
 *
 * `effect` says whether the attempt wrote the batch: `none` if the broker raises the error before appending, `maybe` if it can
 * also do so afterwards (a leader that appends and then loses leadership while waiting for replicas returns
 * NOT_LEADER_OR_FOLLOWER).
 */
export interface ReplyRow {
  readonly action: /** Written, at the offset in the response. */
    | 'stored'
    /** Written by an earlier attempt; the offset in the response is not the batch's. */
    | 'duplicate'
    // See rule C3 (a retry keeps its sequence numbers).
    /** Retry with the same sequence numbers after a backoff. */
    | 'retry'
    /** Retry with the same sequence numbers after a metadata refresh. */
    | 'refresh-and-retry'
    /** As `refresh-and-retry`, but the batch fails after several such responses. */
    | 'unknown-topic'
    // See rule C9 (sequence recovery).
    /** A sequence gap: wait if this is not the oldest batch, otherwise resolve the partition. */
    | 'out-of-order'
    /** The broker has no state for this producer: resolve the partition, then bump the epoch. */
    | 'unknown-producer'
    /** Split the batch in two within the same sequence range. */
    | 'split'
    /** The producer stops. */
    | 'fenced'
    /** Not authorized: the batch fails. */
    | 'unauthorized'
    // See rule C9 (sequence recovery).
    /** The batch fails, and its partition determines which batches were written. */
    | 'refused';
  readonly effect: 'none' | 'maybe' | 'stored';
}

const row = (action: ReplyRow['action'], effect: ReplyRow['effect']): ReplyRow => ({ action, effect });

export const replyTable: ReadonlyMap<number, ReplyRow> = new Map([
  [code.NONE, row('stored', 'stored')],
  [code.DUPLICATE_SEQUENCE_NUMBER, row('duplicate', 'stored')],

  [code.NOT_LEADER_OR_FOLLOWER, row('refresh-and-retry', 'maybe')],
  [code.LEADER_NOT_AVAILABLE, row('refresh-and-retry', 'maybe')],
  [code.REPLICA_NOT_AVAILABLE, row('refresh-and-retry', 'maybe')],
  [code.BROKER_NOT_AVAILABLE, row('refresh-and-retry', 'maybe')],
  [code.FENCED_LEADER_EPOCH, row('refresh-and-retry', 'maybe')],
  [code.UNKNOWN_LEADER_EPOCH, row('refresh-and-retry', 'maybe')],
  [code.KAFKA_STORAGE_ERROR, row('refresh-and-retry', 'maybe')],
  [code.UNKNOWN_TOPIC_OR_PARTITION, row('unknown-topic', 'maybe')],
  [code.UNKNOWN_TOPIC_ID, row('unknown-topic', 'maybe')],
  [code.INCONSISTENT_TOPIC_ID, row('unknown-topic', 'maybe')],

  [code.REQUEST_TIMED_OUT, row('retry', 'maybe')],
  [code.NETWORK_EXCEPTION, row('retry', 'maybe')],
  [code.NOT_ENOUGH_REPLICAS_AFTER_APPEND, row('retry', 'maybe')],
  [code.NOT_ENOUGH_REPLICAS, row('retry', 'none')],
  [code.CORRUPT_MESSAGE, row('retry', 'none')],
  [code.THROTTLING_QUOTA_EXCEEDED, row('retry', 'none')],
  [code.COORDINATOR_LOAD_IN_PROGRESS, row('retry', 'none')],
  // The coordinator is still completing the previous transaction.
  [code.CONCURRENT_TRANSACTIONS, row('retry', 'none')],

  // Checked before the append. Alone it proves nothing about earlier attempts (C9): a restarted leader returns it for a batch it
  // has.
  [code.OUT_OF_ORDER_SEQUENCE_NUMBER, row('out-of-order', 'none')],
  [code.UNKNOWN_PRODUCER_ID, row('unknown-producer', 'none')],
  [code.MESSAGE_TOO_LARGE, row('split', 'none')],
  [code.RECORD_LIST_TOO_LARGE, row('split', 'none')],
  [code.INVALID_PRODUCER_EPOCH, row('fenced', 'none')],
  [code.PRODUCER_FENCED, row('fenced', 'none')],

  [code.TOPIC_AUTHORIZATION_FAILED, row('unauthorized', 'none')],
  [code.CLUSTER_AUTHORIZATION_FAILED, row('unauthorized', 'none')],
  [code.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, row('unauthorized', 'none')],

  [code.INVALID_RECORD, row('refused', 'none')],
  [code.INVALID_TIMESTAMP, row('refused', 'none')],
  [code.INVALID_TOPIC_EXCEPTION, row('refused', 'none')],
  [code.INVALID_REQUIRED_ACKS, row('refused', 'none')],
  [code.INVALID_REQUEST, row('refused', 'none')],
  [code.POLICY_VIOLATION, row('refused', 'none')],
  [code.UNSUPPORTED_VERSION, row('refused', 'none')],
  [code.UNSUPPORTED_FOR_MESSAGE_FORMAT, row('refused', 'none')],
  [code.UNSUPPORTED_COMPRESSION_TYPE, row('refused', 'none')],
  [code.INVALID_TXN_STATE, row('refused', 'none')],
  [code.INVALID_PRODUCER_ID_MAPPING, row('refused', 'none')],
  [code.TRANSACTION_ABORTABLE, row('refused', 'none')],
  // Kafka 4.1 returns this for an unreadable compressed batch, so retrying the same bytes cannot succeed.
  [code.UNKNOWN_SERVER_ERROR, row('refused', 'maybe')],
]);

const unknownCode = row('refused', 'maybe');

export function replyRow(errorCode: number): ReplyRow {
  return replyTable.get(errorCode) ?? unknownCode;
}

/** Whether a batch was refused for some of its records, so that the others can be sent again without them. */
export const isAboutRecords = (errorCode: number): boolean =>
  errorCode === code.INVALID_RECORD || errorCode === code.INVALID_TIMESTAMP;

/**
 * Codes after which InitProducerId is retried. A broker returns COORDINATOR_LOAD_IN_PROGRESS while it waits for a block of IDs.
 */
export function isRetriableForIdentity(errorCode: number): boolean {
  switch (errorCode) {
    case code.COORDINATOR_LOAD_IN_PROGRESS:
    case code.COORDINATOR_NOT_AVAILABLE:
    case code.NOT_COORDINATOR:
    case code.REQUEST_TIMED_OUT:
    case code.NETWORK_EXCEPTION:
    case code.NOT_CONTROLLER:
    case code.BROKER_NOT_AVAILABLE:
    case code.UNKNOWN_SERVER_ERROR:
    case code.THROTTLING_QUOTA_EXCEEDED:
      return true;
    default:
      return false;
  }
}

/** Formats an error code with its name and the broker's message, if any. */
export function describeErrorCode(errorCode: number, errorMessage: string | undefined): string {
  const name = `${protocolErrorName(errorCode)} (${errorCode})`;
  return errorMessage === undefined || errorMessage === '' ? name : `${name}: ${errorMessage}`;
}

/**
 * The backoff while the previous transaction's markers are being written. That takes milliseconds, and blocks everything
 * meanwhile.
 */
export const markersPauseMs = 20;
