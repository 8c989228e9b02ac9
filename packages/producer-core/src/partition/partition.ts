import { sequenceAfter } from '../record-batch/sequence.ts';
import { CallbackDeadline } from '../time/deadline.ts';
import type { ProducerIdentity } from '../transport/transport.ts';
import type { Attempt, BatchPlace, ProducerBatch } from './batch.ts';
import { BatchLine } from './batch-line.ts';
import type { BufferPool } from './buffer-pool.ts';
import type { Decision } from './decision.ts';
import { Gate } from './gate.ts';
import { LeaderLog } from './leader-log.ts';
import { type ResolutionTrigger, resolutionStep, withoutNewNumbers } from './resolution.ts';
import type { Topic } from './topic.ts';

/** Rule C5: what the broker remembers of a producer, and so what may lie between the oldest unsettled batch and the newest. */
const spanMax = 5;
/** The largest epoch that the protocol can carry; after it comes a new producer id (rule C10). */
export const lastEpoch = 32_767;

/**
 * - `flowing`: batches leave and come back.
 * - `resolving`: rule C9 finds out what is stored before anything gets new numbers.
 * - `awaitingIdentity`: epochs are used up; nothing leaves until there is a new producer id (C10).
 */
export type PartitionState = 'flowing' | 'resolving' | 'awaitingIdentity';

const transitions: Readonly<Record<PartitionState, readonly PartitionState[]>> = {
  flowing: ['resolving'],
  resolving: ['flowing', 'awaitingIdentity'],
  awaitingIdentity: ['flowing'],
};

export interface PartitionSettings {
  readonly idempotence: boolean;
  readonly maxInFlight: number;
  /** With one, all partitions share the epoch that the transaction's coordinator gave. */
  readonly transactionalId?: string | undefined;
}

/** What the queue of deadlines calls when one of a partition's times has come. */
export interface PartitionTimes {
  onDeliveryTimeout(partition: Partition, batch: ProducerBatch, nowMs: number): void;
  onLinger(partition: Partition): void;
  onRetryTime(partition: Partition): void;
}

/**
 * One partition: which of its batches carries which numbers, which may be sent now, and what to do when it is not clear whether one is
 * stored (rules C2 to C7, C9, C10). Knows no transport and no clock: each call brings the time, and returns what was decided.
 */
export class Partition implements BatchPlace {
  readonly topic: Topic;
  readonly index: number;

  // ---- its leader, and what the sender notes about it

  /** The broker that leads it; -1 while none is known. */
  leaderId = -1;
  leaderEpoch = -1;
  /** In the sender's list for the end of this turn. */
  isInTurn = false;
  /** In its lane's list of partitions whose open batch waits for an answer. */
  isLingering = false;
  /** In its lane's list of partitions to look at. */
  isInLane = false;
  /** Failures since the last success: what the pause before the next attempt grows with. */
  failures = 0;
  retryAtMs = 0;
  unknownTopicAnswers = 0;
  /** When a loss was last put into words: a log that is cut again and again must not fill another. */
  lossWarnedAtMs = Number.NEGATIVE_INFINITY;

  readonly linger: CallbackDeadline;
  readonly retry: CallbackDeadline;
  readonly #times: PartitionTimes;

  // ---- its batches

  readonly #line: BatchLine;
  /** The batch that takes records: the newest, unless that is closed. Asked for with each record, so it is kept. */
  open: ProducerBatch | null = null;
  /** Rule C18: the open batch may leave although it is not full. */
  openIsDue = false;
  /** Capacity that the last batch needed: the next one starts with it. */
  capacityHintBytes = 0;
  /** When an attempt was last answered. */
  answeredAtMs = Number.NEGATIVE_INFINITY;
  /** Attempts that are out. */
  outstanding = 0;
  /** Nothing that is still out matters any more. */
  #isStopped = false;
  readonly #memory: BufferPool;

  // ---- its numbers

  state: PartitionState = 'flowing';
  producerId: bigint;
  epoch: number;
  nextSequence = 0;

  readonly #settings: PartitionSettings;
  readonly #gate = new Gate();
  readonly #log = new LeaderLog();

  // ---- finding out what is stored

  #trigger: ResolutionTrigger = 'delivery-timeout';
  #asking: ProducerBatch | null = null;
  /** Not every refusal of this resolution was about sequences, so they prove nothing about what the broker has. */
  #wasRefusedOtherwise = false;
  #decisions: Decision[] = [];

  constructor(
    topic: Topic,
    index: number,
    identity: ProducerIdentity,
    settings: PartitionSettings,
    memory: BufferPool,
    times: PartitionTimes,
  ) {
    this.topic = topic;
    this.index = index;
    this.producerId = identity.producerId;
    this.epoch = identity.epoch;
    this.#settings = settings;
    this.#memory = memory;
    this.#line = new BatchLine(memory);
    this.#times = times;
    this.linger = new CallbackDeadline(() => times.onLinger(this));
    this.retry = new CallbackDeadline(() => times.onRetryTime(this));
  }

  deliveryTimeoutPassed(batch: ProducerBatch, nowMs: number): void {
    this.#times.onDeliveryTimeout(this, batch, nowMs);
  }

  // ---- the line

  /** Those that carry numbers, oldest first. */
  get numbered(): readonly ProducerBatch[] {
    return this.#line.numbered;
  }

  /** Those without, oldest first, the open one included. */
  get unsent(): readonly ProducerBatch[] {
    return this.#line.unsent;
  }

  /** Whether anything of the partition is under way, so that its end will make room for the open batch (C18). */
  get isBusy(): boolean {
    if (this.outstanding > 0) return true;
    const oldest = this.#line.oldestUnsent;
    return oldest !== null && oldest.state !== 'open';
  }

  /** For people. */
  get name(): string {
    return `partition ${this.topic.name}-${this.index}`;
  }

  /** Whether anybody waits for a batch of the partition. */
  get isWaitedFor(): boolean {
    return this.#line.all.some(({ state }) => state !== 'settled');
  }

  /** Why what waits here does not leave: for the errors of those whose time runs out meanwhile. */
  noteProblem(error: Error): void {
    for (const batch of this.#line.all)
      if (batch.state !== 'settled' && batch.attempt === null) batch.lastError = error;
  }

  /** Whether nothing is under way and nothing will look at it again: it can be forgotten. */
  get isIdle(): boolean {
    if (this.state !== 'flowing' || this.#line.all.length > 0 || this.outstanding > 0) return false;
    return !(this.isInTurn || this.isLingering || this.isInLane || this.retry.isSet);
  }

  /** Whether a record ever went in. */
  get wasUsed(): boolean {
    return this.#line.all.length > 0 || this.capacityHintBytes > 0;
  }

  /** Whether it is the oldest numbered batch. Out of order for another one is the echo of an earlier failure. */
  isOldest(batch: ProducerBatch): boolean {
    return this.#line.numberedCount > 0 && this.#line.all[0] === batch;
  }

  /** Takes in a new batch, which takes records until it is closed. */
  add(batch: ProducerBatch): void {
    this.#line.add(batch);
    this.openIsDue = false;
    if (batch.state === 'open') this.open = batch;
  }

  /** The open batch takes no more records. */
  close(): ProducerBatch {
    const batch = this.open!;
    const writer = batch.writer!;
    this.open = null;
    this.openIsDue = false;
    batch.setBytes(writer.finish());
    batch.maxTimestampMs = writer.maxTimestampMs;
    batch.writer = null;
    batch.moveTo('ready');
    this.capacityHintBytes = batch.bytes.length;
    return batch;
  }

  // ---- which may leave

  /** Whether more than one batch may be in flight to this broker (C7). */
  gateIsOpen(brokerId: number, nowMs: number): boolean {
    return !this.#settings.idempotence || this.#gate.isOpenTo(brokerId, nowMs);
  }

  /** The batch to send now: a numbered one, or the oldest without numbers, which may still be open. `null` when nothing may leave. */
  next(leaderId: number, nowMs: number): ProducerBatch | null {
    if (this.state === 'awaitingIdentity') return null;
    if (this.state === 'resolving') return this.outstanding === 0 ? this.#asking : null;
    const gateIsOpen = this.gateIsOpen(leaderId, nowMs);
    if (this.outstanding >= (gateIsOpen ? this.#settings.maxInFlight : 1)) return null;
    const { all, numberedCount, oldestUnsent } = this.#line;
    for (let index = 0; index < numberedCount; index++) {
      const batch = all[index]!;
      if (batch.attempt !== null || batch.state === 'settled') continue;
      // It waits to be sent again, and everything before it is out or settled (C4). Nothing later passes it (C6).
      if (index >= spanMax) return null;
      return batch.waitsForHead && index > 0 ? null : batch;
    }
    if (numberedCount >= spanMax && this.#settings.idempotence) return null;
    if (oldestUnsent === null || (oldestUnsent.state === 'open' && !this.openIsDue)) return null;
    return oldestUnsent;
  }

  /** C2: numbers are given when the batch leaves for the first time. The caller writes them into the header. */
  #assignNumbers(batch: ProducerBatch): void {
    batch.producerId = this.producerId;
    batch.epoch = this.epoch;
    if (this.#settings.idempotence) {
      batch.baseSequence = this.nextSequence;
      this.nextSequence = sequenceAfter(this.nextSequence, batch.recordCount);
    }
    this.#line.noteNumbered();
  }

  /** The batch that `next` gave leaves now. */
  startAttempt(batch: ProducerBatch, brokerId: number, nowMs: number): Attempt {
    if (!batch.isNumbered) this.#assignNumbers(batch);
    if (batch.state !== 'settled') batch.moveTo('inFlight');
    const attempt: Attempt = {
      batch,
      brokerId,
      number: batch.attempts + 1,
      startedAtMs: nowMs,
      view: null,
      ofFormerTopic: false,
    };
    batch.attempt = attempt;
    this.outstanding++;
    return attempt;
  }

  // ---- what became of it

  /** Every attempt ends here, once, before its outcome is looked at. False when the batch no longer waits for it (C12). */
  attemptEnded(attempt: Attempt, left: boolean): boolean {
    const { batch } = attempt;
    if (batch.attempt !== attempt) return false;
    batch.attempt = null;
    this.outstanding--;
    if (left) {
      batch.left = true;
      batch.attempts++;
    } else if (!batch.left) {
      // A later one that is stored seemed to prove that this one is. It can't be, since nothing of it ever left.
      batch.knownStored = false;
    }
    batch.releaseIfDone(this.#memory);
    return !this.#isStopped;
  }

  /** The broker has the batch, and remembers the producer until then: it is stored, and so is every earlier one of its epoch. */
  stored(attempt: Attempt, baseOffset: bigint, nowMs: number, rememberedUntilMs: number): readonly Decision[] {
    const { batch } = attempt;
    const { all, numberedCount } = this.#line;
    const index = all.indexOf(batch);
    if (!attempt.ofFormerTopic) this.#leaderHas(attempt, index, baseOffset, nowMs, rememberedUntilMs);
    batch.knownStored = true;
    this.#acknowledge(batch, baseOffset);
    for (let later = index + 1; later < numberedCount; later++) all[later]!.waitsForHead = false;
    this.#line.trim();
    return this.#goOn(nowMs);
  }

  /** What the answer says of the leader's log, beside that it has the batch. */
  #leaderHas(
    { batch, brokerId }: Attempt,
    index: number,
    baseOffset: bigint,
    nowMs: number,
    rememberedUntilMs: number,
  ): void {
    if (this.#log.acknowledged(batch, baseOffset, rememberedUntilMs)) {
      this.#logCut(index);
      this.#decisions.push({ do: 'report-cut-log' });
      return;
    }
    this.#gate.openTo(brokerId, nowMs, rememberedUntilMs);
    if (!this.#settings.idempotence) return;
    for (let earlier = 0; earlier < index; earlier++) {
      const before = this.#line.all[earlier]!;
      // One whose attempts were all refused is not stored, whatever this leader takes.
      const mayBeStored = before.unanswered > 0 || before.attempt !== null;
      if (!before.answersForItself && mayBeStored) before.knownStored = true;
    }
  }

  /**
   * The leader's log is not the one that this producer wrote to. So it may have a batch without the ones before it: each of the
   * first `count` batches is stored only when an answer to itself says so.
   */
  #logCut(count = this.#line.numberedCount): void {
    this.#gate.close();
    for (let index = 0; index < count; index++) this.#line.all[index]!.answersForItself = true;
  }

  /**
   * The topic was deleted, and made again under its name: its offsets begin again, and it knows nothing of this producer. What is still
   * answered of the former one says nothing about it.
   */
  topicRecreated(): void {
    this.#log.recreated();
    this.#logCut();
    for (const batch of this.numbered) {
      batch.unansweredInFormerTopic = batch.unanswered;
      if (batch.attempt !== null) batch.attempt.ofFormerTopic = true;
    }
  }

  /** The attempt ended without an answer that settles it; the batch is sent again under the same numbers (C3). */
  retriable(batch: ProducerBatch, nowMs: number): readonly Decision[] {
    if (batch.state === 'inFlight') batch.moveTo(this.state === 'resolving' ? 'resolving' : 'retrying');
    if (!batch.left && this.state === 'flowing') this.#takeBackNumbers();
    this.#line.trim();
    return this.#goOn(nowMs);
  }

  /** Answered out of order, or by a broker that does not know the producer. */
  outOfOrder(
    batch: ProducerBatch,
    trigger: 'out-of-order' | 'unknown-producer',
    logStartOffset: bigint,
    nowMs: number,
  ): readonly Decision[] {
    if (batch.knownStored) {
      // It is too long ago for the broker to say where.
      this.#acknowledge(batch, -1n);
      this.#line.trim();
      return this.#goOn(nowMs);
    }
    if (this.state === 'resolving') {
      if (batch === this.#asking) {
        batch.isRefused = true;
        batch.refusedOtherwise = false;
      }
      if (batch.state === 'inFlight') batch.moveTo('resolving');
      this.#log.startOffset = logStartOffset;
      return this.#goOn(nowMs);
    }
    if (batch.state === 'inFlight') batch.moveTo('retrying');
    if (this.isOldest(batch)) {
      this.#log.startOffset = logStartOffset;
      return this.resolve(trigger, nowMs);
    }
    batch.waitsForHead = true;
    return this.#decided();
  }

  /** Refused in a way that says nothing about earlier attempts, and is not to be repeated under these numbers. */
  refusedWhileResolving(batch: ProducerBatch, nowMs: number): readonly Decision[] {
    batch.isRefused = true;
    batch.refusedOtherwise = true;
    this.#wasRefusedOtherwise = true;
    if (batch.state === 'inFlight') batch.moveTo('resolving');
    return this.#goOn(nowMs);
  }

  /** Puts two halves, numbered within the range of the whole, in its place. */
  replace(whole: ProducerBatch, halves: readonly ProducerBatch[]): void {
    this.#line.replace(whole, halves);
  }

  /**
   * The batch is settled, and failed for its callers. One with numbers may or may not be stored: the partition is resolved (C9).
   * Gives back the numbers instead when nothing of it and nothing after it ever left (C8).
   */
  ended(batch: ProducerBatch, trigger: ResolutionTrigger, nowMs: number): readonly Decision[] {
    if (batch.isNumbered && this.#settings.idempotence) {
      if (batch.knownStored) {
        this.#line.trim();
        return this.#goOn(nowMs);
      }
      const isLastNumber = this.#line.all[this.#line.numberedCount - 1] === batch;
      if (this.state !== 'flowing' || batch.left || batch.attempt !== null || !isLastNumber) {
        return this.resolve(trigger, nowMs);
      }
      this.nextSequence = batch.baseSequence;
    }
    this.#line.remove(batch);
    if (batch === this.open) this.open = null;
    return this.#decided();
  }

  resolve(trigger: ResolutionTrigger, nowMs: number): readonly Decision[] {
    if (this.#settings.transactionalId !== undefined) {
      const cause = this.#line.all[0]?.lastError ?? null;
      this.#decisions.push({ do: 'spoil-transaction', trigger, cause });
      return this.#decided();
    }
    if (this.state === 'flowing') {
      this.#moveTo('resolving');
      this.#trigger = trigger;
      this.#wasRefusedOtherwise = false;
      for (const batch of this.numbered) {
        batch.isRefused = false;
        if (batch.state === 'retrying') batch.moveTo('resolving');
      }
      this.#decisions.push({ do: 'report-resolution', trigger });
    }
    return this.#goOn(nowMs);
  }

  /** A new leader may know more, or less: all are asked of one leader. */
  leaderChanged(nowMs: number): readonly Decision[] {
    this.#gate.close();
    this.connectionLost();
    return this.#goOn(nowMs);
  }

  /** Who answers on the next connection may not be who refused before: the questions begin again. */
  connectionLost(): void {
    if (this.state !== 'resolving') return;
    for (const batch of this.numbered) batch.isRefused = false;
  }

  /** The producer stops, or its transaction is lost: nothing is asked or sent any more. Returns what is not settled yet. */
  stop(): readonly ProducerBatch[] {
    this.#isStopped = true;
    this.open = null;
    return this.#line.clear().filter(({ state }) => state !== 'settled');
  }

  /**
   * The partition's first batch in a transaction is about to leave. Sequences go on where the last one was committed under the same epoch (X3).
   */
  joinTransaction({ producerId, epoch }: ProducerIdentity): void {
    if (this.producerId === producerId && this.epoch === epoch && !this.#isStopped) return;
    if (this.outstanding > 0) throw new Error(`${this.name} has requests of an earlier transaction out`);
    this.#isStopped = false;
    this.producerId = producerId;
    this.epoch = epoch;
    this.nextSequence = 0;
    this.#gate.close();
    this.#log.epochBegins(false);
  }

  /** C10: a new producer id is there. */
  takeIdentity(identity: ProducerIdentity): void {
    this.#moveTo('flowing');
    this.producerId = identity.producerId;
    this.epoch = identity.epoch;
  }

  #moveTo(next: PartitionState): void {
    if (!transitions[this.state].includes(next)) {
      throw new Error(`A partition can't go from ${this.state} to ${next}`);
    }
    this.state = next;
  }

  #goOn(nowMs: number): readonly Decision[] {
    this.#advance(nowMs);
    return this.#decided();
  }

  /** What was decided since this was asked last. */
  #decided(): readonly Decision[] {
    if (this.#decisions.length === 0) return nothing;
    const decisions = this.#decisions;
    this.#decisions = [];
    return decisions;
  }

  /** Settles a batch that is stored, unless its callers were told before. */
  #acknowledge(batch: ProducerBatch, baseOffset: bigint): void {
    if (batch.state === 'settled') return;
    batch.moveTo('settled');
    batch.releaseIfDone(this.#memory);
    this.#decisions.push({ do: 'acknowledge', batch, baseOffset });
  }

  #takeBackNumbers(): void {
    this.nextSequence = this.#line.takeBackNumbers() ?? this.nextSequence;
  }

  /** Goes on with rule C9 as far as it can without an answer. */
  #advance(nowMs: number): void {
    if (this.state !== 'resolving' || this.outstanding > 0) return;
    this.#asking = null;
    for (const batch of this.numbered) if (batch.knownStored) this.#acknowledge(batch, -1n);
    this.#line.trim();
    const step = resolutionStep(this.numbered);
    switch (step.do) {
      case 'ask':
        this.#asking = step.batch;
        return;
      case 'continue':
        this.#moveTo('flowing');
        this.#takeBackNumbers();
        return;
      case 'bump':
        this.#bump(nowMs);
    }
  }

  /** What waits gets new numbers when it leaves again. */
  #bump(nowMs: number): void {
    const { numbered } = this;
    const dataLossSuspected = this.#suspectsDataLoss(numbered[0]!, nowMs);
    for (const batch of withoutNewNumbers(numbered)) {
      batch.moveTo('settled');
      this.#decisions.push({ do: batch.mayBeStored ? 'give-up' : 'fail-overtaken', batch });
    }
    const renumbered = this.#line.takeAllNumbers();
    const { producerId, epoch } = this;
    this.nextSequence = 0;
    this.#gate.close();
    this.#log.epochBegins(dataLossSuspected);
    if (epoch >= lastEpoch) {
      this.#moveTo('awaitingIdentity');
      this.#decisions.push({ do: 'renew-identity' });
    } else {
      this.#moveTo('flowing');
      this.epoch++;
    }
    this.#decisions.push({
      do: 'report-bump',
      report: { trigger: this.#trigger, fromProducerId: producerId, fromEpoch: epoch, renumbered, dataLossSuspected },
    });
  }

  /** C11: all were refused and nothing unresolved lies before the oldest. */
  #suspectsDataLoss(oldest: ProducerBatch, nowMs: number): boolean {
    // One that failed or never left is a gap of our own, and a log that was cut was told of: each explains the refusals.
    const hasGap = oldest.state === 'settled' || !oldest.left || oldest.answersForItself;
    return !hasGap && !this.#wasRefusedOtherwise && this.#log.lacksAcknowledged(this.#trigger, nowMs);
  }
}

const nothing: readonly Decision[] = [];
