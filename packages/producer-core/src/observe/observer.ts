import { type AnyLogger, type AnyWarningCode, emitWarning, type LogDetails, writeLog } from '@sendonce/foundation';
import type {
  AttemptInfo,
  AttemptOutcome,
  BatchInfo,
  BatchOutcome,
  ProducerEvent,
  ProducerHooks,
  ProducerIdOutcome,
  ProducerIdRequest,
  ProducerInfo,
  RecordWatch,
  TransactionEnd,
  TransactionInfo,
} from '../hooks/hooks.ts';
import type { ProduceAttempt, ProducerBatch } from '../partition/batch.ts';
import { checkHeaders, type ProducerRecord, type RecordHeaders, type RecordMetadata } from '../record/record.ts';
import { BatchView } from './batch-view.ts';

/** Calls hooks and the logger, isolating their failures: those are only counted (`hookFailures`). */
export class Observer {
  hookFailures = 0;
  unhandledFailures = 0;
  recordsRefused = 0;
  /** Read for every record, so it is a field. */
  readonly watchesRecords: boolean;
  readonly #hooks: ProducerHooks;
  readonly #logger: AnyLogger | undefined;
  readonly #producer: ProducerInfo;

  constructor(hooks: ProducerHooks, logger: AnyLogger | undefined, producer: ProducerInfo) {
    this.#hooks = hooks;
    this.#logger = logger;
    this.#producer = producer;
    this.watchesRecords = hooks.onRecord !== undefined;
  }

  producerStarted(): void {
    this.#guard(() => this.#hooks.onProducerStarted?.(this.#producer));
  }

  producerClosed(): void {
    this.#guard(() => this.#hooks.onProducerClosed?.(this.#producer));
  }

  producerIdRequested(reason: ProducerIdRequest['reason'], startedAtMs: number): ProducerIdRequest {
    const request: ProducerIdRequest = { producer: this.#producer, reason, startedAtMs };
    this.#guard(() => this.#hooks.onProducerIdRequested?.(request));
    return request;
  }

  producerIdResponded(request: ProducerIdRequest, outcome: ProducerIdOutcome): void {
    this.#guard(() => this.#hooks.onProducerIdAnswered?.(request, outcome));
  }

  /** Called in the caller's async context. `null` if no hook watches the record. */
  record(record: ProducerRecord): RecordWatch | null {
    try {
      const watch = this.#hooks.onRecord!(record, this.#producer);
      if (watch instanceof Promise) this.#catch(watch);
      return typeof watch === 'object' && watch !== null ? watch : null;
    } catch {
      this.hookFailures++;
      return null;
    }
  }

  /** Whether the watch has any callbacks. */
  wantsResult(watch: RecordWatch): boolean {
    try {
      return watch.onSettled !== undefined || watch.onDrained !== undefined;
    } catch {
      this.hookFailures++;
      return false;
    }
  }

  /** The headers that a hook wants, if they can be written. */
  headersOf(watch: RecordWatch): RecordHeaders | undefined {
    try {
      const { headers } = watch;
      if (headers !== undefined) checkHeaders(headers);
      return headers;
    } catch {
      this.hookFailures++;
      return undefined;
    }
  }

  recordSettled(watch: RecordWatch, error: Error | null, metadata: RecordMetadata | null): void {
    this.#guard(() => watch.onSettled?.(error, metadata));
  }

  recordRefused(topic: string | null, error: Error): void {
    this.recordsRefused++;
    this.#guard(() => this.#hooks.onRecordRefused?.(topic, error, this.#producer));
  }

  /** Whether any hook observes batches being sent. */
  get watchesDeparture(): boolean {
    const { onBatchDrained, onAttemptStarted, onAttemptEnded } = this.#hooks;
    return this.watchesRecords || (onBatchDrained ?? onAttemptStarted ?? onAttemptEnded) !== undefined;
  }

  batchDrained(batch: ProducerBatch): void {
    if (this.watchesRecords) {
      batch.callers.eachWatched((watch) => {
        if (watch.onDrained !== undefined) this.#guard(() => watch.onDrained!(this.#view(batch)));
      });
    }
    if (this.#hooks.onBatchDrained === undefined) return;
    this.#guard(() => this.#hooks.onBatchDrained!(this.#view(batch)));
  }

  batchSplit(batch: ProducerBatch, parts: readonly ProducerBatch[]): void {
    if (this.#hooks.onBatchSplit === undefined) return;
    this.#guard(() =>
      this.#hooks.onBatchSplit!(
        this.#view(batch),
        parts.map((part) => this.#view(part)),
      ),
    );
  }

  attemptStarted(attempt: ProduceAttempt): void {
    if (this.#hooks.onAttemptStarted === undefined && this.#hooks.onAttemptEnded === undefined) return;
    const info: AttemptInfo = {
      batch: this.#view(attempt.batch),
      number: attempt.number,
      brokerId: attempt.brokerId,
      startedAtMs: attempt.startedAtMs,
    };
    attempt.view = info;
    this.#guard(() => this.#hooks.onAttemptStarted?.(info));
  }

  get watchesAttempts(): boolean {
    return this.#hooks.onAttemptEnded !== undefined;
  }

  attemptEnded(attempt: ProduceAttempt, outcome: AttemptOutcome): void {
    const info = attempt.view;
    if (info !== null) this.#guard(() => this.#hooks.onAttemptEnded?.(info, outcome));
  }

  get watchesBatches(): boolean {
    return this.#hooks.onBatchSettled !== undefined;
  }

  batchSettled(batch: ProducerBatch, outcome: BatchOutcome): void {
    this.#guard(() => this.#hooks.onBatchSettled?.(this.#view(batch), outcome));
  }

  transactionStarted(transactionalId: string, startedAtMs: number): TransactionInfo {
    const transaction: TransactionInfo = { producer: this.#producer, transactionalId, startedAtMs };
    this.#guard(() => this.#hooks.onTransactionStarted?.(transaction));
    return transaction;
  }

  transactionEnded(transaction: TransactionInfo, end: TransactionEnd): void {
    this.#guard(() => this.#hooks.onTransactionEnded?.(transaction, end));
  }

  event(event: ProducerEvent): void {
    this.#guard(() => this.#hooks.onEvent?.(event, this.#producer));
  }

  info(message: string, details: LogDetails = {}): void {
    this.#log('info', message, details);
  }

  /** Without a logger a warning still reaches someone: Node prints it. */
  warn(message: string, code: AnyWarningCode, details: LogDetails = {}): void {
    if (this.#logger === undefined) emitWarning(message, code);
    else this.#log('warn', message, { code, ...details });
  }

  /** Reports failures that have no callback or promise. */
  unhandled(topic: string, partition: number, records: number, error: Error): void {
    this.unhandledFailures += records;
    this.event({ type: 'unheard-failures', topic, partition, records, error });
  }

  readonly callbackFailed = (): void => {
    this.hookFailures++;
  };

  #log(level: 'info' | 'warn', message: string, details: LogDetails): void {
    const { clientId } = this.#producer;
    this.#guard(() => this.#logger && writeLog(this.#logger, level, message, { clientId, ...details }));
  }

  #view(batch: ProducerBatch): BatchInfo {
    batch.view ??= new BatchView(batch, this.#producer);
    return batch.view;
  }

  #guard(call: () => unknown): void {
    try {
      const returned = call();
      if (returned instanceof Promise) this.#catch(returned);
    } catch {
      this.hookFailures++;
    }
  }

  /** An async hook is not waited for; its rejection must not become an unhandled one. */
  #catch(promise: Promise<unknown>): void {
    promise.catch(this.callbackFailed);
  }
}
