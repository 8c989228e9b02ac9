import { forwarded, SendonceError } from '@sendonce/producer-core/transport';
import { ClusterView } from '../cluster/cluster-view.ts';
import { isUnknownCommitOfConsumer, noteCommitFailure } from '../failure/unknown-commit.ts';
import { Waits } from '../failure/waits.ts';
import type { MessageContext } from '../model/handler.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { MovedRecord } from '../model/moved-record.ts';
import { fieldOf } from '../model/thrown.ts';
import { nameOf } from '../model/topic-partition.ts';
import type { OffsetTransaction, TransactionRunner } from '../model/transaction-runner.ts';
import { Observer } from '../observe/observer.ts';
import type { ResolvedOptions } from '../options.ts';
import type { RunningTransaction } from '../partition/handling-state.ts';
import { within } from '../time/within.ts';
import { changedContext, partitionOf, withEither } from '../work/context.ts';
import { producerErrorOf } from './producer-error.ts';

type Work = (tx: OffsetTransaction) => Promise<void>;

/** After an abort, a handler that observes its signal or only awaits its sends ends within this time. */
const abortGraceMs = 1_000;

/**
 * Runs handlers in transactions that also commit the consumed offsets (rule X7). Partitions run
 * concurrently, but a single producer has one transaction at a time, so they queue for it.
 */
export function withTransactions(options: ResolvedOptions): ResolvedOptions {
  const { transactions, handle, handleBatch, onFailure } = options;
  if (transactions === undefined) return options;
  const around = new InTransactions(transactions, options);
  return {
    ...options,
    // The consumer's own commits take their turn with the handlers' transactions.
    transactions: { transaction: (work) => around.run(work, { background: true }) },
    handle: handle && ((message, context) => around.work([message], context, (given) => handle(message, given))),
    handleBatch:
      handleBatch && ((messages, context) => around.work(messages, context, (given) => handleBatch(messages, given))),
    previewAttempt: (messages, attemptWithWaits) => {
      const attempt = around.waits.nextTry(messages[0]!, attemptWithWaits);
      return attempt === null ? null : { messages, attempt };
    },
    onFailure: (failure) =>
      around.waits.judge(failure, (judged) =>
        onFailure({ ...judged, move: (record) => around.move(judged.message, judged.context!, record) }),
      ),
  };
}

class InTransactions {
  readonly waits: Waits;
  readonly #transactions: TransactionRunner;
  readonly #options: ResolvedOptions;
  /** Handlers that have outlived their transactions and still run, by the first message of the call. */
  readonly #outliving = new WeakMap<ConsumerMessage, Promise<unknown>>();
  /** The tail of the queue, where transactions run one at a time. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(transactions: TransactionRunner, options: ResolvedOptions) {
    this.#transactions = transactions;
    this.#options = options;
    this.waits = new Waits(options.runtime);
  }

  async work(
    messages: readonly ConsumerMessage[],
    context: MessageContext,
    handle: (context: MessageContext) => unknown,
  ): Promise<void> {
    const [first] = messages;
    this.waits.passOn(first!, context.attempt);
    const attempt = this.waits.triesOf(first!, context.attempt);
    const earlier = this.#outliving.get(first!);
    if (earlier !== undefined) await this.#awaitEarlier(first!, earlier, context.signal);
    let started: Started | null = null;
    try {
      await this.#runFor(context, async (tx) => {
        // The partition may have been revoked while this was queued.
        context.signal.throwIfAborted();
        const run = runIn(tx, (signal) => handle(changedContext(context, { attempt, signal, tx })), context.signal);
        started = { tx, run };
        const { failure } = await run;
        if (failure !== null) throw failure.error;
        tx.consumed(context.group, messages);
      });
      noteCommitted(context, messages.at(-1)!);
    } catch (error) {
      const ended = started === null ? null : await this.#endOf(started, first!);
      if (!isUnknownCommitOfConsumer(error) && !isOfMessage(ended)) this.waits.add(first!, error, context.attempt);
      throw error;
    }
  }

  /** A handler that ignores the abort does not hold up the failure policy: it can no longer write to Kafka or commit. */
  async #endOf({ tx, run }: Started, first: ConsumerMessage): Promise<Run> {
    if (await within(abortGraceMs, run, this.#options.runtime)) return run;
    this.#outliving.set(first, run);
    return { tx, failure: null, isLate: true };
  }

  /** Keeps a retry from overlapping the previous attempt, unless that seems to hang for ever. */
  async #awaitEarlier(message: ConsumerMessage, earlier: Promise<unknown>, revoked: AbortSignal): Promise<void> {
    const { drainTimeoutMs, runtime } = this.#options;
    this.#outliving.delete(message);
    revoked.throwIfAborted();
    const ended = Promise.withResolvers<unknown>();
    earlier.then(ended.resolve, ended.reject);
    revoked.addEventListener('abort', ended.resolve);
    const isOver = await within(drainTimeoutMs, ended.promise, runtime);
    revoked.removeEventListener('abort', ended.resolve);
    revoked.throwIfAborted();
    if (isOver) return;
    const { topic, partition, offset } = message;
    new Observer(this.#options).warn(
      `The handler of offset ${offset} of ${nameOf(message)} still runs ${drainTimeoutMs} ms after its transaction was aborted. The message is retried beside it. Make the handler observe context.signal.`,
      'SENDONCE_HANDLER_ABANDONED',
      { topic, partition, offset },
    );
  }

  /**
   * Writes a failed message to another topic and commits its offset atomically, so that a crash
   * cannot duplicate or lose it.
   */
  async move(message: ConsumerMessage, context: MessageContext, record: MovedRecord): Promise<void> {
    const { topic } = record;
    // Checked first: a transaction that waits for a missing topic blocks the other partitions.
    const cluster = new ClusterView(this.#options.transport, [topic]);
    await cluster.refresh();
    const fault = cluster.faultOf(topic);
    if (fault !== null) throw new SendonceError(fault, { code: 'TOPIC_UNKNOWN', retriable: true });
    await this.#runFor(context, async (tx) => {
      context.signal.throwIfAborted();
      await tx.send(forwarded(record));
      tx.consumed(context.group, [message]);
    });
    noteCommitted(context, message);
  }

  /** Shows the transaction on its partition, so that health can tell a wait for Kafka from one for the handler. */
  async #runFor(context: MessageContext, work: Work): Promise<void> {
    const partition = partitionOf(context);
    const running: RunningTransaction = { phase: 'queued', producerError: () => producerErrorOf(this.#transactions) };
    partition?.handling.beginTransaction(running);
    const watched: Work = async (tx) => {
      running.phase = 'open';
      try {
        await work(tx);
      } finally {
        running.phase = 'ending';
      }
    };
    try {
      await this.run(watched, undefined, () => {
        running.phase = 'beginning';
      });
    } finally {
      partition?.handling.endTransaction(running);
    }
  }

  /** `onTurn` is called when it leaves the queue of a single producer. A pool does not show that. */
  run(work: Work, options?: { readonly background?: boolean }, onTurn?: () => void): Promise<unknown> {
    const transactions = this.#transactions;
    const isSingle = transactions.begin !== undefined;
    const transact = async (): Promise<void> => {
      if (isSingle) onTurn?.();
      let isCommitting = false;
      try {
        await transactions.transaction(
          async (tx) => {
            await work(tx);
            isCommitting = true;
          },
          isSingle ? options : undefined,
        );
      } catch (error) {
        if (isCommitting) noteCommitFailure(error);
        throw error;
      }
    };
    if (!isSingle) return transact();
    const run = this.#last.then(transact);
    this.#last = run.catch(() => {});
    return run;
  }
}

/** The consumer need not commit that offset again. */
function noteCommitted(context: MessageContext, last: ConsumerMessage): void {
  partitionOf(context)?.commits.committed(Number(last.offset) + 1);
}

interface Started {
  readonly tx: OffsetTransaction;
  readonly run: Promise<Run>;
}

/** How a handler ended. */
interface Run {
  readonly tx: OffsetTransaction;
  /** What it threw. */
  readonly failure: { readonly error: unknown } | null;
  /** Its transaction had already been aborted by then. */
  readonly isLate: boolean;
}

/** Never rejects. */
async function runIn(
  tx: OffsetTransaction,
  handle: (signal: AbortSignal) => unknown,
  partitionSignal: AbortSignal,
): Promise<Run> {
  try {
    await withEither(partitionSignal, tx.signal, handle);
    return { tx, failure: null, isLate: tx.signal.aborted };
  } catch (error) {
    return { tx, failure: { error }, isLate: tx.signal.aborted };
  }
}

/** Send errors that the record itself causes, so that retries cannot help. */
const recordCodes: readonly unknown[] = ['CONFIG', 'RECORD_TOO_LARGE', 'UNKNOWN_PARTITION'];
/** The non-retriable broker errors that concern a batch's records. */
const recordErrorNames: readonly unknown[] = ['INVALID_RECORD', 'INVALID_TIMESTAMP'];

/**
 * Whether the message caused the transaction's failure, so that the failure policy decides. Other
 * errors are Kafka's, and are transient or need an operator: a policy would dead-letter or skip one
 * good message after another. `run` is `null` if the handler did not start.
 */
function isOfMessage(run: Run | null): boolean {
  if (run === null) return false;
  const { tx, failure, isLate } = run;
  if (failure !== null && !isLate) return true;
  const reason: unknown = tx.signal.reason;
  const lostBy = codeOf(reason);
  // A handler that was only awaiting its sends was not slow itself: they fail with this code when
  // the transaction times out.
  const wasSlow = isLate && codeOf(failure?.error) !== 'TRANSACTION_ABORTED';
  const errorName = fieldOf(fieldOf(reason, 'cause'), 'errorName');
  const isRefused = recordCodes.includes(lostBy) || (lostBy === 'REFUSED' && recordErrorNames.includes(errorName));
  return isRefused || (lostBy === 'TRANSACTION_TIMEOUT' && wasSlow);
}

function codeOf(error: unknown): unknown {
  return fieldOf(error, 'code');
}
