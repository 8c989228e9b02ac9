import type { ProduceTransaction } from '@sendonce/kafka-protocol/transport';
import { ProducerClosedError, TransactionError } from '../errors.ts';
import type { Observer } from '../observe/observer.ts';
import type { ResolvedOptions } from '../options.ts';
import type { ProduceAttempt } from '../partition/batch.ts';
import type { Partition } from '../partition/partition.ts';
import { internalError } from '../sender/failures.ts';
import type { TransactionRules } from '../sender/sender-ports.ts';
import { CallbackDeadline } from '../time/deadline.ts';
import type { DeadlineQueue } from '../time/deadline-queue.ts';
import type { CoordinatedSession, End, Gone } from './coordinated-session.ts';
import { LateBatches } from './late-batches.ts';
import { OpenTransaction } from './open-transaction.ts';
import {
  abortOnlyError,
  alreadyOpenError,
  closedError,
  clusterChangedError,
  finishedByAgeError,
  isFence,
  isNewerProducer,
  isNothingOpen,
  overdueError,
  stoppedError,
  unfinishedError,
  unknownOutcomeError,
} from './transaction-failures.ts';
import { type TransactionState, transactionMoves } from './transaction-state.ts';

// A missing response ends the epoch (X3). In transaction version 1, a late EndTxn could otherwise commit half of the
// next transaction. For a similar reason an abort waits for batches in flight: a late one would open a hanging
// transaction.
//
// The client enforces the transaction timeout itself, before the coordinator revokes its epoch. After an idle hour it
// renews the epoch first, in case its transactional ID has expired.

/** The produce path, which is the same with and without transactions. */
export interface TransactionRecords {
  /** Resolves when every record that was taken is settled. */
  flush(): Promise<void>;
  /** Resolves when no produce request is in flight. */
  quiet(): Promise<void>;
  /** Fails what is not settled. */
  drop(error: Error): void;
  /** Lets the partitions' batches be sent. */
  wake(partitions: readonly Partition[]): void;
  /** Finds out whether the cluster was replaced. Never rejects. */
  checkCluster(): Promise<void>;
  /** The producer stops permanently. */
  fatal(error: Error): void;
}

// See rules X1 to X3 (commits, aborts and epochs).
/** The transaction state machine: runs a producer's transactions one after another. */
export class TransactionManager implements TransactionRules {
  readonly #session: CoordinatedSession;
  readonly #records: TransactionRecords;
  readonly #options: ResolvedOptions;
  readonly #deadlines: DeadlineQueue;
  readonly #observer: Observer;
  readonly #limit = new CallbackDeadline(() => this.#cutOff(overdueError(this.#id, this.#session.timeoutMs)));
  readonly #lateBatches = new LateBatches();
  readonly #stopped = new AbortController();
  #state: TransactionState = 'idle';
  #open: OpenTransaction | null = null;
  /** The commit or abort that is under way, or was the last. */
  #ending: Promise<void> = Promise.resolve();
  /** The EndTxn of the previous transaction, while it is unconfirmed (X2). */
  #unfinished: 'commit' | 'abort' | null = null;
  #stoppedBy: Error | null = null;
  /** When the coordinator times out the previous transaction; `null` if none can be open. */
  #overdueAtMs: number | null = null;

  constructor(
    session: CoordinatedSession,
    records: TransactionRecords,
    options: ResolvedOptions,
    deadlines: DeadlineQueue,
    observer: Observer,
  ) {
    this.#session = session;
    this.#records = records;
    this.#options = options;
    this.#deadlines = deadlines;
    this.#observer = observer;
  }

  // ---- called by the sender

  get requestFields(): ProduceTransaction {
    return this.#session.requestFields;
  }

  admits(partition: Partition): boolean {
    return this.#is('open', 'settling') && this.#open!.admits(partition);
  }

  requestSent(response: Promise<unknown>): void {
    this.#session.measure(response);
  }

  attemptLost(attempt: ProduceAttempt): void {
    // The lost request may still reach the broker. If the next transaction kept this epoch, Redpanda would mistake the late batch for
    // that transaction's first one.
    this.#requireNewEpoch();
    if (!this.#session.refusesLateBatches) this.#lateBatches.lost(attempt);
  }

  attemptStored(attempt: ProduceAttempt): void {
    this.#lateBatches.stored(attempt);
  }

  #requireNewEpoch(): void {
    // Version 2 bumps the epoch anyway.
    if (this.requestFields.version === 1) this.#session.identity.epochBumpRequired = true;
  }

  clusterChanged(): void {
    this.#session.clusterChanged();
    this.markAbortOnly(clusterChangedError());
  }

  /** Marks `target` abort-only. An error from a transaction that has ended does not affect the next one. */
  markAbortOnly(error: Error, target = this.#open): void {
    if (target !== this.#open || !this.#is('open', 'settling')) return;
    this.#moveTo('abortOnly');
    // Dropped batches leave sequence gaps, and requests in flight may arrive after EndTxn.
    this.#requireNewEpoch();
    this.#open!.markAbortOnly(error);
    this.#records.drop(error);
  }

  /** Drops records accepted after the transaction stopped accepting any, which would otherwise commit with the next one. */
  dropLateRecords(error: Error): void {
    if (this.#is('abortOnly')) this.#records.drop(this.#open!.signal.reason);
    else this.markAbortOnly(error);
  }

  /** Whether the transaction takes records. */
  takes(open: OpenTransaction): boolean {
    return this.#open === open && this.#is('open');
  }

  joined(partitions: readonly Partition[]): void {
    this.#records.wake(partitions);
  }

  // ---- begin

  /**
   * Rejects with a {@link TransactionError}, or a `ConfigError` where a setting is the reason. Nothing has begun then, and it may be tried again
   * unless the producer has stopped.
   */
  async begin(): Promise<OpenTransaction> {
    const { maxBlockMs, runtime } = this.#options;
    if (this.#stoppedBy !== null) throw stoppedError(this.#id, this.#stoppedBy);
    if (!this.#is('idle', 'unclear')) throw alreadyOpenError(this.#id);
    this.#moveTo('beginning');
    try {
      const untilMs = runtime.monotonicMs() + maxBlockMs;
      await this.#finishLast(untilMs);
      await this.#session.prepare(untilMs);
    } catch (error) {
      if (isNewerProducer(error)) await this.#fenced(error);
      if (this.#is('stopped')) throw stoppedError(this.#id, this.#stoppedBy!);
      this.#moveTo(this.#unfinished === null ? 'idle' : 'unclear');
      throw error;
    }
    if (this.#is('stopped')) throw stoppedError(this.#id, this.#stoppedBy!);
    this.#moveTo('open');
    const nowMs = runtime.monotonicMs();
    const untilMs = nowMs + this.#session.timeoutMs;
    this.#overdueAtMs = null;
    this.#deadlines.set(this.#limit, untilMs);
    const view = this.#observer.transactionStarted(this.#id, nowMs);
    this.#open = new OpenTransaction(this.#session, this, view, untilMs);
    return this.#open;
  }

  /** Retries the unconfirmed EndTxn (X2), so that no stray copy of it can end the next transaction. */
  async #finishLast(untilMs: number): Promise<void> {
    if (this.#unfinished === null) return;
    const end = await this.#requestEnd(this.#unfinished, untilMs, this.#options.minAttempts);
    if (end.do === 'late') throw unfinishedError(this.#id, end.error);
    // It is open and can't be committed.
    if (end.do === 'abort') this.#unfinished = 'abort';
    await this.#finishLast(untilMs);
  }

  // ---- commit, abort

  /** Resolves when the transaction is committed. Rejects with a {@link TransactionError}. */
  commit(open: OpenTransaction): Promise<void> {
    const isOver = this.#open !== open;
    const ending = this.#commit(open);
    if (!isOver) this.#ending = ending.catch(() => {});
    return ending;
  }

  /** Resolves once the transaction is aborted, or is left for the transaction timeout to abort. */
  abort(open: OpenTransaction, reason: Error): Promise<void> {
    if (open.abortion === null) {
      // Set before the signal fires, since its listeners may also abort or close.
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      open.abortion = promise;
      this.#ending = promise;
      this.markAbortOnly(reason, open);
      this.#abort(open, reason).then(resolve, reject);
    }
    return open.abortion;
  }

  async #commit(open: OpenTransaction): Promise<void> {
    if (!open.signal.aborted) {
      this.#moveTo('settling');
      await Promise.all([this.#records.flush(), open.addConsumed()]);
      await this.#records.quiet();
    }
    if (open.signal.aborted) throw await this.notCommitted(open, open.signal.reason);
    if (!open.isKnown) return this.#over(open, null);
    this.#moveTo('ending');
    const end = await this.#end(open, 'commit', this.#options.deliveryTimeoutMs);
    if (end.do === 'done') return this.#over(open, null);
    if (end.do === 'abort') {
      if (this.#is('ending')) this.#moveTo('abortOnly');
      throw await this.notCommitted(open, end.error);
    }
    const error = end.do === 'late' ? unknownOutcomeError(this.#id, end.error) : await this.#whyGone(end);
    this.#over(open, error);
    throw error;
  }

  /** Aborts, and says why. */
  async notCommitted(open: OpenTransaction, cause: Error): Promise<TransactionError> {
    await this.abort(open, cause);
    return this.#is('stopped') ? stoppedError(this.#id, this.#stoppedBy!) : abortOnlyError(this.#id, cause);
  }

  async #whyGone({ error, isUnsure }: Gone): Promise<TransactionError> {
    const fence = await this.#learnWhy();
    if (isUnsure) return unknownOutcomeError(this.#id, fence ?? error);
    if (fence !== null) return fence;
    const wasTooOld = isFence(error) || isNothingOpen(error);
    return wasTooOld ? overdueError(this.#id, this.#session.timeoutMs, error) : abortOnlyError(this.#id, error);
  }

  async #abort(open: OpenTransaction, reason: Error): Promise<void> {
    // Under the same epoch, a request still in flight could be written after the abort marker.
    if (this.#is('abortOnly')) await Promise.all([this.#records.quiet(), open.offsetCommitsDone]);
    const waitMs = this.#lateBatchWaitMs(open);
    // The pause rejects only when the producer stops, which leaves the abort to the coordinator.
    if (waitMs > 0) await this.#deadlines.pause(waitMs, this.#stopped.signal).catch(() => {});
    if (this.#is('abortOnly') && open.isKnown) {
      this.#moveTo('ending');
      const end = await this.#end(open, 'abort', this.#options.requestTimeoutMs);
      if (end.do === 'gone') await this.#learnWhy();
    }
    this.#over(open, reason);
  }

  /** The wait ends with the transaction's timeout, since these brokers permanently fence a producer that exceeds it. */
  #lateBatchWaitMs(open: OpenTransaction): number {
    const { requestTimeoutMs, runtime } = this.#options;
    return Math.min(this.#lateBatches.lastSentAtMs + requestTimeoutMs, open.untilMs) - runtime.monotonicMs();
  }

  async #end(open: OpenTransaction, how: 'commit' | 'abort', forMs: number): Promise<End> {
    this.#deadlines.remove(this.#limit);
    this.#unfinished = how;
    this.#overdueAtMs = open.untilMs;
    try {
      return await this.#requestEnd(how, this.#options.runtime.monotonicMs() + forMs);
    } catch (error) {
      // The producer was closed meanwhile.
      return { do: 'late', error: error as Error };
    }
  }

  async #requestEnd(how: 'commit' | 'abort', untilMs: number, minAttempts = 0): Promise<End> {
    const end = await this.#session.end(how, untilMs, minAttempts);
    if (end.do !== 'late') this.#unfinished = null;
    if (end.do === 'done') this.#overdueAtMs = null;
    return end;
  }

  /** The coordinator ended the transaction, on timeout or for a newer producer. Requesting the next epoch shows which (X5). */
  async #learnWhy(): Promise<TransactionError | null> {
    const { maxBlockMs, runtime } = this.#options;
    // A new cluster does not know the transaction either. Unnoticed, it would fail the next one too.
    await this.#records.checkCluster();
    try {
      await this.#session.renew(runtime.monotonicMs() + maxBlockMs);
      this.#overdueAtMs = null;
    } catch (error) {
      return isNewerProducer(error) ? await this.#fenced(error) : null;
    }
    return null;
  }

  /** Before Kafka 4.0, a producer whose transaction timed out gets no new epoch, which looks like being fenced. */
  async #fenced(error: TransactionError): Promise<TransactionError> {
    const nowMs = this.#options.runtime.monotonicMs();
    const isOverdue = this.#overdueAtMs !== null && nowMs >= this.#overdueAtMs;
    const isByAge = isOverdue && (await this.#session.isVacant());
    const reason = isByAge ? finishedByAgeError(this.#id, this.#session.timeoutMs, error) : error;
    this.#records.fatal(reason);
    return reason;
  }

  /** `error` says why it is not committed; the work's own where that is the reason. */
  #over(open: OpenTransaction, error: Error | null): void {
    this.#deadlines.remove(this.#limit);
    const isUnknown = error instanceof TransactionError && error.outcome === 'unknown';
    open.outcome = error === null ? 'committed' : isUnknown ? 'unknown' : 'aborted';
    this.#open = null;
    this.#lateBatches.clear();
    const endedAtMs = this.#options.runtime.monotonicMs();
    this.#observer.transactionEnded(open.view, { endedAtMs, outcome: open.outcome, error });
    if (!this.#is('stopped')) this.#moveTo(this.#unfinished === null ? 'idle' : 'unclear');
  }

  // ---- failures and shutdown

  /** Aborts the open transaction without waiting for its callback. */
  #cutOff(error: Error): void {
    const open = this.#open;
    if (open === null) return;
    open.cutOff(error);
    this.abort(open, error).catch((cause: unknown) => this.#records.fatal(internalError(cause)));
  }

  /** Waits for a commit in progress, and aborts an open transaction. */
  async close(timeoutMs: number): Promise<void> {
    this.#stoppedBy ??= new ProducerClosedError('The producer was closed.');
    if (this.#is('open', 'abortOnly')) this.#cutOff(closedError(this.#id));
    await this.#deadlines.within(timeoutMs, this.#ending);
    this.stop(this.#stoppedBy);
  }

  /** The producer stops permanently, or was closed. */
  stop(error: Error): void {
    if (this.#is('stopped')) return;
    this.#moveTo('stopped');
    this.#stoppedBy ??= error;
    this.#stopped.abort(error);
    this.#open?.markAbortOnly(error);
    this.#open?.cutOff(stoppedError(this.#id, error));
  }

  get #id(): string {
    return this.#session.transactionalId;
  }

  #is(...states: readonly TransactionState[]): boolean {
    return states.includes(this.#state);
  }

  #moveTo(next: TransactionState): void {
    this.#state = transactionMoves(this.#state, next);
  }
}
