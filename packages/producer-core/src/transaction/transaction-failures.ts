import { protocolErrorCodes as code } from '@sendonce/kafka-protocol';
import {
  ConfigError,
  ProducerClosedError,
  ProtocolError,
  SendonceError,
  TransactionError,
  type TransactionOutcome,
} from '../errors.ts';
import type { ProducerIdentity } from '../transport/transport.ts';

/** The errors of transactions: what happened, what became of it, what to do. */

interface Limits {
  readonly maxBlockMs: number;
  readonly transactionTimeoutMs: number;
}

const isRetriable = (cause: unknown): boolean => cause instanceof SendonceError && cause.retriable;

const hasCode = (error: Error, ...codes: readonly number[]): boolean =>
  error instanceof ProtocolError && codes.includes(error.errorCode);

/** A newer epoch is there. Whose, only the answer to a question for the next one tells. */
export const isFence = (error: Error): boolean => hasCode(error, code.PRODUCER_FENCED, code.INVALID_PRODUCER_EPOCH);

/** What was to be committed is not open, and was not committed before either: that would have been told. */
export const isNothingOpen = (error: Error): boolean => hasCode(error, code.INVALID_TXN_STATE);

/** The coordinator does not know the producer id. To a record that was refused for it, the answer is the cause. */
const isForgotten = (error: Error): boolean =>
  hasCode(error, code.INVALID_PRODUCER_ID_MAPPING) ||
  (error.cause instanceof ProtocolError && isForgotten(error.cause));

/** Why there is no producer id or epoch, so that no transaction can begin. */
export function noIdentityError(
  transactionalId: string,
  { maxBlockMs, transactionTimeoutMs }: Limits,
  { verdict, error: cause }: { readonly verdict: string; readonly error: Error },
): SendonceError {
  if (hasCode(cause, code.INVALID_TRANSACTION_TIMEOUT)) {
    return new ConfigError(
      `transactionTimeoutMs: ${transactionTimeoutMs} is more than the brokers allow. Lower it, or raise their transaction.max.timeout.ms.`,
      ['transactionTimeoutMs'],
      { cause },
    );
  }
  const refusal = (problem: string, name: string, retriable = false): TransactionError =>
    new TransactionError(`No transaction of ${transactionalId} can begin: ${problem}`, {
      code: name,
      outcome: 'aborted',
      retriable,
      transactionalId,
      cause,
    });
  if (hasCode(cause, code.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, code.CLUSTER_AUTHORIZATION_FAILED)) {
    return refusal(
      'this client may not use the id. Grant it WRITE and DESCRIBE on the transactional id.',
      'AUTHORIZATION',
    );
  }
  if (hasCode(cause, code.UNSUPPORTED_VERSION)) {
    return refusal('the brokers know no transactions as they are since Kafka 2.5.', 'TRANSACTIONS_UNSUPPORTED');
  }
  const isLate = verdict === 'late';
  return refusal(
    `no producer id${isLate ? ` within maxBlockMs (${maxBlockMs} ms)` : ''}. ${cause.message}`,
    'NO_PRODUCER_ID',
    isLate,
  );
}

export function fencedError(transactionalId: string, present: ProducerIdentity, cause: Error): TransactionError {
  return new TransactionError(
    `Another producer has taken over the transactional id ${transactionalId}: epoch ${present.epoch} of producer id ${present.producerId} is not the newest any more. ` +
      'This producer has stopped. Give each process that runs at the same time a transactional id of its own.',
    { code: 'PRODUCER_FENCED', outcome: 'aborted', transactionalId, cause },
  );
}

/** The work is aborted because of `cause`, which no caller needs to have looked at (X1). */
export function spoiledError(transactionalId: string, cause: Error): TransactionError {
  if (cause instanceof TransactionError) return cause;
  if (isForgotten(cause)) return forgottenError(transactionalId, cause);
  return new TransactionError(
    `The transaction of ${transactionalId} was aborted, since a part of it failed: ${cause.message}`,
    { code: 'TRANSACTION_ABORTED', outcome: 'aborted', retriable: isRetriable(cause), transactionalId, cause },
  );
}

function forgottenError(transactionalId: string, cause: Error): TransactionError {
  return new TransactionError(
    `The transaction of ${transactionalId} was aborted, since its coordinator had forgotten the id: it does so when an id was not used for ` +
      'transactional.id.expiration.ms. Run the transaction again: it gets a new producer id.',
    { code: 'TRANSACTION_ABORTED', outcome: 'aborted', retriable: true, transactionalId, cause },
  );
}

export function overdueError(transactionalId: string, transactionTimeoutMs: number, cause?: Error): TransactionError {
  return new TransactionError(
    `The transaction of ${transactionalId} was aborted, since it was open for transactionTimeoutMs (${transactionTimeoutMs} ms). ` +
      'Do less in one transaction, or raise the limit: while it is open, nobody who reads committed records gets past it.',
    { code: 'TRANSACTION_TIMEOUT', outcome: 'aborted', retriable: true, transactionalId, ...(cause && { cause }) },
  );
}

export function finishedByAgeError(
  transactionalId: string,
  transactionTimeoutMs: number,
  cause: Error,
): TransactionError {
  return new TransactionError(
    `The transaction of ${transactionalId} was open for longer than transactionTimeoutMs (${transactionTimeoutMs} ms). So the coordinator aborted it, ` +
      'and brokers before 4.0 then refuse its producer for good. This producer has stopped: create a new one, and do less in one transaction or raise the limit.',
    { code: 'TRANSACTION_TIMEOUT', outcome: 'aborted', transactionalId, cause },
  );
}

export function unknownOutcomeError(transactionalId: string, cause: Error): TransactionError {
  return new TransactionError(
    `The transaction of ${transactionalId} is committed as a whole or not at all, and no answer says which. ` +
      `Before you do the same again, look for what it was to write. Last problem: ${cause.message}`,
    { code: 'COMMIT_UNKNOWN', outcome: 'unknown', retriable: true, transactionalId, cause },
  );
}

/** Why a transaction that its owner aborts takes no more. */
export function abandonedError(transactionalId: string): TransactionError {
  return new TransactionError(`The transaction of ${transactionalId} was aborted by whoever began it.`, {
    code: 'TRANSACTION_ABORTED',
    outcome: 'aborted',
    transactionalId,
  });
}

export function closedError(transactionalId: string): TransactionError {
  const cause = new ProducerClosedError('The producer was closed.');
  return new TransactionError(`The transaction of ${transactionalId} was aborted, since its producer was closed.`, {
    code: 'PRODUCER_CLOSED',
    outcome: 'aborted',
    transactionalId,
    cause,
  });
}

export function stoppedError(transactionalId: string, cause: Error): TransactionError {
  if (cause instanceof TransactionError) return cause;
  return new TransactionError(`No transaction of ${transactionalId} can begin or go on: ${cause.message}`, {
    code: cause instanceof SendonceError ? cause.code : 'PRODUCER_CLOSED',
    outcome: 'aborted',
    transactionalId,
    cause,
  });
}

export function alreadyOpenError(transactionalId: string): TransactionError {
  return new TransactionError(
    `A transaction of ${transactionalId} is open already, and goes on; the second was not begun. Send through the first one’s tx, ` +
      'or use createTransactionPool for several at a time.',
    { code: 'TRANSACTION_OPEN', outcome: 'aborted', transactionalId },
  );
}

/** What the coordinator did with the last transaction has to be known before the next one. */
export function unfinishedError(transactionalId: string, cause: Error): TransactionError {
  return new TransactionError(
    `No transaction of ${transactionalId} can begin before the coordinator says how the last one has ended. Try again later. ${cause.message}`,
    { code: 'COORDINATOR_UNREACHABLE', outcome: 'aborted', retriable: true, transactionalId, cause },
  );
}

export function endedError(transactionalId: string, outcome: TransactionOutcome | null): TransactionError {
  const what =
    outcome === null ? 'is being ended' : outcome === 'unknown' ? 'has ended, nobody knows how' : `is ${outcome}`;
  return new TransactionError(
    `This transaction of ${transactionalId} ${what}, and takes nothing any more. Await every tx.send before the work ends, and begin another one for what comes later.`,
    { code: 'TRANSACTION_ENDED', outcome: outcome ?? 'unknown', transactionalId },
  );
}

export function outsideError(transactionalId: string): TransactionError {
  return new TransactionError(
    `The producer of ${transactionalId} sends in transactions only, and the record was not kept. Write producer.transaction((tx) => tx.send(record)), or create a producer without transactionalId.`,
    { code: 'NO_TRANSACTION', outcome: 'aborted', transactionalId },
  );
}

export const isNewerProducer = (error: unknown): error is TransactionError =>
  error instanceof TransactionError && error.code === 'PRODUCER_FENCED';
