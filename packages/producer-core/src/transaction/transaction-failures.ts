import { ConfigError, type ErrorCode, SendonceError } from '@sendonce/foundation';
import { protocolErrorCodes as code } from '@sendonce/kafka-protocol';
import type { ProducerIdentity } from '@sendonce/kafka-protocol/transport';
import { noCoordinatorAdvice, ProtocolError } from '@sendonce/kafka-protocol/transport';
import { ProducerClosedError, TransactionError, type TransactionOutcome } from '../errors.ts';

/** Transaction errors. Each gives the cause, the outcome and what to do. */

interface Limits {
  readonly maxBlockMs: number;
  readonly transactionTimeoutMs: number;
}

const isRetriable = (cause: unknown): boolean => cause instanceof SendonceError && cause.retriable;

const hasCode = (error: Error, ...codes: readonly number[]): boolean =>
  error instanceof ProtocolError && codes.includes(error.errorCode);

/** A newer epoch exists. Only the next InitProducerId response shows whether another producer holds it. */
export const isFence = (error: Error): boolean => hasCode(error, code.PRODUCER_FENCED, code.INVALID_PRODUCER_EPOCH);

/** No transaction is open, and it was not already committed either: that would have returned success. */
export const isNothingOpen = (error: Error): boolean => hasCode(error, code.INVALID_TXN_STATE);

/** The transaction timeout is above the brokers' `transaction.max.timeout.ms`. */
export const isTimeoutRefused = (error: Error): boolean => hasCode(error, code.INVALID_TRANSACTION_TIMEOUT);

/** The coordinator does not know the producer ID. For a rejected record, the broker's error is the cause. */
const isForgotten = (error: Error): boolean =>
  hasCode(error, code.INVALID_PRODUCER_ID_MAPPING) ||
  (error.cause instanceof ProtocolError && isForgotten(error.cause));

/** Why no producer ID or epoch could be obtained, so that no transaction can begin. */
export function noIdentityError(
  transactionalId: string,
  { maxBlockMs, transactionTimeoutMs }: Limits,
  { action, error: cause }: { readonly action: string; readonly error: Error },
): SendonceError {
  if (isTimeoutRefused(cause)) {
    return new ConfigError(
      `transactionTimeoutMs: ${transactionTimeoutMs} is more than the brokers allow. Lower it, or raise their transaction.max.timeout.ms.`,
      ['transactionTimeoutMs'],
      { cause },
    );
  }
  const refusal = (problem: string, name: ErrorCode, retriable = false): TransactionError =>
    new TransactionError(`Cannot begin a transaction for ${transactionalId}: ${problem}`, {
      code: name,
      outcome: 'aborted',
      retriable,
      transactionalId,
      cause,
    });
  if (hasCode(cause, code.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, code.CLUSTER_AUTHORIZATION_FAILED)) {
    return refusal(
      'this client is not authorized to use the transactional ID. Grant it WRITE and DESCRIBE on that ID.',
      'AUTHORIZATION',
    );
  }
  if (hasCode(cause, code.UNSUPPORTED_VERSION)) {
    return refusal('transactions need Kafka 2.5 or later. Upgrade the brokers.', 'TRANSACTIONS_UNSUPPORTED');
  }
  const isLate = action === 'late';
  const advice = hasCode(cause, code.COORDINATOR_NOT_AVAILABLE) ? ` ${noCoordinatorAdvice}` : '';
  return refusal(
    `could not obtain a producer ID${isLate ? ` within maxBlockMs (${maxBlockMs} ms)` : ''}. ${cause.message}${advice}`,
    'NO_PRODUCER_ID',
    isLate,
  );
}

export function fencedError(transactionalId: string, present: ProducerIdentity, cause: Error): TransactionError {
  return new TransactionError(
    `Another producer has fenced transactional ID ${transactionalId}: epoch ${present.epoch} of producer ID ${present.producerId} is no longer the latest. ` +
      'This producer has stopped. Give each concurrently running process its own transactional ID.',
    { code: 'PRODUCER_FENCED', outcome: 'aborted', transactionalId, cause },
  );
}

// See rule X1 (a failed send aborts its transaction).
/** The transaction is aborted because of `cause`, whether or not a caller observed it. */
export function abortOnlyError(transactionalId: string, cause: Error): TransactionError {
  if (cause instanceof TransactionError) return cause;
  if (isForgotten(cause)) return forgottenError(transactionalId, cause);
  return new TransactionError(
    `The transaction of ${transactionalId} was aborted because part of it failed: ${cause.message}`,
    { code: 'TRANSACTION_ABORTED', outcome: 'aborted', retriable: isRetriable(cause), transactionalId, cause },
  );
}

export function clusterChangedError(): SendonceError {
  return new SendonceError('Another cluster has replaced the one in which the transaction began. Retry it.', {
    code: 'CLUSTER_CHANGED',
    retriable: true,
  });
}

function forgottenError(transactionalId: string, cause: Error): TransactionError {
  return new TransactionError(
    `The transaction of ${transactionalId} was aborted because the coordinator expired the transactional ID, which happens when it is unused for ` +
      'transactional.id.expiration.ms. Retry the transaction; it will get a new producer ID.',
    { code: 'TRANSACTION_ABORTED', outcome: 'aborted', retriable: true, transactionalId, cause },
  );
}

export function overdueError(transactionalId: string, transactionTimeoutMs: number, cause?: Error): TransactionError {
  return new TransactionError(
    `The transaction of ${transactionalId} was aborted because it was open for transactionTimeoutMs (${transactionTimeoutMs} ms). ` +
      'Do less in one transaction, or raise the limit. An open transaction blocks read_committed consumers.',
    { code: 'TRANSACTION_TIMEOUT', outcome: 'aborted', retriable: true, transactionalId, ...(cause && { cause }) },
  );
}

export function finishedByAgeError(
  transactionalId: string,
  transactionTimeoutMs: number,
  cause: Error,
): TransactionError {
  return new TransactionError(
    `The transaction of ${transactionalId} was open for longer than transactionTimeoutMs (${transactionTimeoutMs} ms). The coordinator aborted it, ` +
      'and brokers before 4.0 then fence the producer permanently. This producer has stopped: create a new one, or use createTransactionPool with size: 1, ' +
      'which does that at the next transaction. Unless an outage was the cause, do less in one transaction or raise the limit.',
    { code: 'TRANSACTION_TIMEOUT', outcome: 'aborted', transactionalId, cause },
  );
}

export function unknownOutcomeError(transactionalId: string, cause: Error): TransactionError {
  return new TransactionError(
    `The outcome of the transaction of ${transactionalId} is unknown: no response confirmed the commit, so it was either fully committed or fully aborted. ` +
      `Check whether its records were committed before you retry it. Last error: ${cause.message}`,
    { code: 'COMMIT_UNKNOWN', outcome: 'unknown', retriable: true, transactionalId, cause },
  );
}

/** The abort reason when the application calls `abort()`. */
export function abandonedError(transactionalId: string): TransactionError {
  return new TransactionError(`The transaction of ${transactionalId} was aborted by the application.`, {
    code: 'TRANSACTION_ABORTED',
    outcome: 'aborted',
    transactionalId,
  });
}

export function closedError(transactionalId: string): TransactionError {
  const cause = new ProducerClosedError('The producer was closed.');
  return new TransactionError(`The transaction of ${transactionalId} was aborted because its producer was closed.`, {
    code: 'PRODUCER_CLOSED',
    outcome: 'aborted',
    transactionalId,
    cause,
  });
}

export function stoppedError(transactionalId: string, cause: Error): TransactionError {
  if (cause instanceof TransactionError) return cause;
  return new TransactionError(`Cannot begin or continue a transaction for ${transactionalId}: ${cause.message}`, {
    code: cause instanceof SendonceError ? cause.code : 'PRODUCER_CLOSED',
    outcome: 'aborted',
    transactionalId,
    cause,
  });
}

export function alreadyOpenError(transactionalId: string): TransactionError {
  return new TransactionError(
    `A transaction of ${transactionalId} is already open, so a second one was not started. The first is unaffected. Send through the first one’s tx, ` +
      'or use createTransactionPool for concurrent transactions.',
    { code: 'TRANSACTION_OPEN', outcome: 'aborted', transactionalId },
  );
}

/** What the coordinator did with the last transaction has to be known before the next one. */
export function unfinishedError(transactionalId: string, cause: Error): TransactionError {
  return new TransactionError(
    `Cannot begin a transaction for ${transactionalId} until the coordinator confirms the outcome of the previous one. Try again later. ${cause.message}`,
    { code: 'COORDINATOR_UNREACHABLE', outcome: 'aborted', retriable: true, transactionalId, cause },
  );
}

export function endedError(transactionalId: string, outcome: TransactionOutcome | null): TransactionError {
  const what =
    outcome === null ? 'is ending' : outcome === 'unknown' ? 'has ended with an unknown outcome' : `is ${outcome}`;
  return new TransactionError(
    `This transaction of ${transactionalId} ${what} and accepts no more calls. Await every tx.send before the callback returns, and use a new transaction for later records.`,
    { code: 'TRANSACTION_ENDED', outcome: outcome ?? 'unknown', transactionalId },
  );
}

export function outsideError(transactionalId: string): TransactionError {
  return new TransactionError(
    `The producer of ${transactionalId} can only send inside a transaction, so the record was not sent. Write producer.transaction((tx) => tx.send(record)), or create a producer without transactionalId.`,
    { code: 'NO_TRANSACTION', outcome: 'aborted', transactionalId },
  );
}

export const isNewerProducer = (error: unknown): error is TransactionError =>
  error instanceof TransactionError && error.code === 'PRODUCER_FENCED';
