import type { Attributes, Context, Span } from '@opentelemetry/api';
import type { AttemptInfo, AttemptOutcome, BatchInfo } from '@sendonce/producer-core';
import type { AcknowledgedPositions } from './acknowledged-positions.ts';
import { type RetryClass, retryClassOf } from './retry-class.ts';

/** `confirmed`: the broker deduplicated a retry. `possible`: it may have; the response does not say. */
export type DuplicateCertainty = 'none' | 'possible' | 'confirmed';

/** Why a duplicate is called confirmed or possible. */
export type DuplicateEvidence =
  /** The broker returned DUPLICATE_SEQUENCE_NUMBER. */
  | 'duplicate-answer'
  /** The same leader had stored it when too few replicas did. */
  | 'after-append'
  /** Its offset lies before that of a batch with later sequence numbers, so it was stored before that one. */
  | 'earlier-offset'
  /** Stored by a retry after an attempt that may have been stored. */
  | 'retry-after-ambiguous';

/** A traced record, as its batch's span refers to it. */
export interface BatchMember {
  readonly span: Span | null;
  readonly context: Context;
}

/** The history of one batch, from which its spans and metrics are derived. */
export class BatchFacts {
  readonly batch: BatchInfo;
  /** Completed attempts, including those that were never sent. */
  attempts = 0;
  /** In the order in which they first came up. */
  readonly retryClasses: RetryClass[];
  /** The distinct errors of its attempts, in the same order; `null` before the first. */
  errorTypes: readonly string[] | null = null;
  lastClass: RetryClass | null = null;
  lastErrorType: string | null = null;
  lastEndedAtMs: number | null = null;
  duplicate: DuplicateCertainty = 'none';
  evidence: DuplicateEvidence | null = null;
  /** The numbers that it was last sent with. The batch's own are cleared when its partition releases them. */
  producerId = -1n;
  epoch = -1;
  baseSequence = -1;
  /** How often it was resequenced under a new epoch. */
  epochBumps = 0;
  /** The reason for the epoch bump that resequenced it, that it waited for, or that it was the first to follow. */
  epochBumpReason: string | null = null;
  /** From its first record to its first attempt; `null` before that. */
  queueMs: number | null = null;
  /** Its own, once it is started. */
  span: Span | null = null;
  /** The address of its last attempt's broker, if it is traced. */
  server: Attributes | null = null;
  /** Its records that are traced, until its span is started. */
  members: BatchMember[] = [];
  /** What it is a part of, when that was split. */
  readonly whole: BatchFacts | null;
  /** Whether its sizes and times are measured. */
  isMeasured = false;
  attemptsOut = 0;
  isSettled = false;
  #mayBeStored = false;
  #appendedBy: number | null = null;

  constructor(batch: BatchInfo, whole: BatchFacts | null) {
    this.batch = batch;
    this.whole = whole;
    this.attempts = whole?.attempts ?? 0;
    this.retryClasses = [...(whole?.retryClasses ?? [])];
    this.errorTypes = whole?.errorTypes ?? null;
    this.epochBumpReason = whole?.epochBumpReason ?? null;
    this.lastClass = whole?.lastClass ?? null;
    this.lastErrorType = whole?.lastErrorType ?? null;
    this.lastEndedAtMs = whole?.lastEndedAtMs ?? null;
    this.queueMs = whole?.queueMs ?? null;
  }

  /**
   * It is about to be sent with new sequence numbers: its first, after an epoch bump, or after an attempt that never left. Returns
   * whether it had another epoch before.
   */
  drained(): boolean {
    const { producerId, epoch, baseSequence } = this.batch;
    const hasNewEpoch = this.baseSequence >= 0 && (epoch !== this.epoch || producerId !== this.producerId);
    if (hasNewEpoch) this.epochBumps++;
    this.producerId = producerId;
    this.epoch = epoch;
    this.baseSequence = baseSequence;
    // Rule C9: a batch is resequenced only if no earlier attempt was written.
    this.#mayBeStored = false;
    this.#appendedBy = null;
    return hasNewEpoch;
  }

  /** No more hooks will be called for it. */
  get isOver(): boolean {
    return this.isSettled && this.attemptsOut === 0;
  }

  /** Includes an attempt that is still in flight at the delivery timeout. */
  get attemptsStarted(): number {
    return this.attempts + this.attemptsOut;
  }

  attemptEnded({ brokerId }: AttemptInfo, outcome: AttemptOutcome, positions: AcknowledgedPositions): void {
    this.attempts++;
    this.lastEndedAtMs = outcome.endedAtMs;
    if (outcome.effect === 'stored') {
      this.#stored(brokerId, outcome, positions);
      return;
    }
    this.lastClass = retryClassOf(outcome);
    if (!this.retryClasses.includes(this.lastClass)) this.retryClasses.push(this.lastClass);
    const { errorName } = outcome;
    this.lastErrorType = errorName;
    if (errorName !== null && !this.errorTypes?.includes(errorName)) {
      this.errorTypes = [...(this.errorTypes ?? []), errorName];
    }
    if (outcome.effect === 'maybe') this.#mayBeStored = true;
    if (errorName === 'NOT_ENOUGH_REPLICAS_AFTER_APPEND') this.#appendedBy = brokerId;
  }

  #stored(brokerId: number, { action, baseOffset }: AttemptOutcome, positions: AcknowledgedPositions): void {
    const isBehind = action === 'stored' && positions.isBehind(this.batch, baseOffset);
    if (action === 'stored') positions.note(this.batch, baseOffset);
    if (action === 'duplicate') this.#recognised('confirmed', 'duplicate-answer');
    else if (this.#appendedBy === brokerId) this.#recognised('confirmed', 'after-append');
    else if (this.#mayBeStored) {
      if (isBehind) this.#recognised('confirmed', 'earlier-offset');
      else this.#recognised('possible', 'retry-after-ambiguous');
    }
  }

  #recognised(certainty: DuplicateCertainty, evidence: DuplicateEvidence): void {
    this.duplicate = certainty;
    this.evidence = evidence;
  }
}
