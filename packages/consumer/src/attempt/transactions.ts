import { fieldOf, type ThrownCode, within } from '@sendonce/foundation';
import { isUnknownCommitOfConsumer } from '../failure/unknown-commit.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { nameOf } from '../model/topic-partition.ts';
import type { OffsetTransaction } from '../model/transaction-runner.ts';
import { AttemptFailure, type CallWith, type Delivery, type Step } from './delivery.ts';
import type { AttemptParts } from './parts.ts';
import type { TransactionQueue } from './transaction-queue.ts';

/** How long to wait for a handler after its transaction was aborted. One that observes its signal or only awaits its sends ends sooner. */
const abortGraceMs = 1_000;

/** One call of the handler in a Kafka transaction. */
interface RunInTransaction {
  readonly tx: OffsetTransaction;
  /** What the handler threw, or `null` if it has not thrown. */
  failure: { readonly error: unknown } | null;
  /** Whether the transaction was aborted before the handler ended. It is also true for as long as the handler is running. */
  isLate: boolean;
}

// See rule X7 (offsets commit in the transaction).
/** Runs the handler in a transaction that also commits the consumed offsets. */
export function transactions(transactionQueue: TransactionQueue, deps: AttemptParts, callWith: CallWith): Step {
  const { options } = deps;
  /**
   * The handlers that are still running after their transactions were aborted, keyed by the first message that each was called with. A
   * retry of that message waits for the earlier handler.
   */
  const outliving = new WeakMap<ConsumerMessage, Promise<void>>();
  return async (delivery) => {
    const first = delivery.messages[0]!;
    let ended = outliving.get(first);
    outliving.delete(first);
    if (ended !== undefined) await awaitEarlier(ended, delivery, deps);
    let run: RunInTransaction | undefined;
    try {
      await transactionQueue.commitWith(delivery, async (tx) => {
        run = { tx, failure: null, isLate: true };
        ended = runIn(run, delivery, callWith);
        await ended;
        if (run.failure !== null) throw run.failure.error;
      });
    } catch (error) {
      // A handler that ignores the abort gets `abortGraceMs` to end, and is then left running while the failure policy decides. That is
      // safe, since it can no longer write to Kafka or commit.
      if (run !== undefined && !(await within(abortGraceMs, ended!, options.runtime))) outliving.set(first, ended!);
      const isOutage = !isUnknownCommitOfConsumer(error) && (run === undefined || !isCausedByMessage(run));
      throw isOutage ? AttemptFailure.outage(error, first) : error;
    }
  };
}

/** Calls the handler in the transaction, and records in `run` how it ended. Never rejects. */
async function runIn(run: RunInTransaction, delivery: Delivery, callWith: CallWith): Promise<void> {
  const { tx } = run;
  try {
    await callWith(delivery, delivery.messages, { tx }, tx);
  } catch (error) {
    run.failure = { error };
  }
  run.isLate = tx.signal.aborted;
}

/**
 * Waits for the previous attempt's handler to end, so that a retry does not overlap it. After `drainTimeoutMs` it warns and stops waiting.
 */
async function awaitEarlier(
  earlier: Promise<void>,
  delivery: Delivery,
  { options, observer }: AttemptParts,
): Promise<void> {
  const { drainTimeoutMs, runtime } = options;
  const revoked = delivery.context.signal;
  revoked.throwIfAborted();
  const ended = Promise.withResolvers<unknown>();
  earlier.then(ended.resolve, ended.reject);
  revoked.addEventListener('abort', ended.resolve);
  const isOver = await within(drainTimeoutMs, ended.promise, runtime);
  revoked.removeEventListener('abort', ended.resolve);
  revoked.throwIfAborted();
  if (isOver) return;
  const { topic, partition, offset } = delivery.messages[0]!;
  observer.warn(
    `The handler of offset ${offset} of ${nameOf(delivery.partition)} still runs ${drainTimeoutMs} ms after its transaction was aborted. The message is retried beside it. Make the handler observe context.signal.`,
    'SENDONCE_HANDLER_ABANDONED',
    { topic, partition, offset },
  );
}

/** The codes of send errors that the record itself causes, so that retrying cannot help. */
const recordCodes: readonly ThrownCode[] = ['CONFIG', 'RECORD_TOO_LARGE', 'UNKNOWN_PARTITION'];
/** The non-retriable broker errors that are caused by the records of a batch. */
const recordErrorNames: readonly unknown[] = ['INVALID_RECORD', 'INVALID_TIMESTAMP'];

/**
 * Returns whether the message caused the transaction's failure, in which case the failure policy decides. Any other failure comes from
 * Kafka, and is transient or needs an operator. It counts as an outage, since a policy would dead-letter or skip one good message after
 * another.
 */
function isCausedByMessage({ tx, failure, isLate }: RunInTransaction): boolean {
  if (failure !== null && !isLate) return true;
  const reason: unknown = tx.signal.reason;
  const lostBy = fieldOf(reason, 'code');
  // A handler that outlasted its transaction counts as slow, so a timeout is blamed on its message. The exception is a handler that was
  // only awaiting its sends, which fail with `TRANSACTION_ABORTED` when the transaction times out.
  const wasSlow = isLate && fieldOf(failure?.error, 'code') !== 'TRANSACTION_ABORTED';
  const errorName = fieldOf(fieldOf(reason, 'cause'), 'errorName');
  const isRefused = recordCodes.includes(lostBy) || (lostBy === 'REFUSED' && recordErrorNames.includes(errorName));
  return isRefused || (lostBy === 'TRANSACTION_TIMEOUT' && wasSlow);
}
