// A partition gives a batch its sequence numbers only when the batch is first sent (rule C2). In Java,
// RecordAccumulator.drain does that, with the counters of TransactionManager.
//
// A broker accepts a batch only if its base sequence number follows the last one that it stored. Suppose that batches
// were numbered when they are filled: A gets 0 to 2, B gets 3 and 4, and C gets 5. A is stored. B times out in the
// queue while the leader is down, and is never sent. The broker still expects 3, so it rejects C and every later batch
// with OUT_OF_ORDER_SEQUENCE_NUMBER.
//
// So `startAttempt` assigns the producer ID, epoch and sequence numbers. B then fails without having had any, and C
// gets 3. A batch also returns its numbers if the transport reports that no byte of it was sent, unless a later batch
// was. Once it has been sent, it keeps them for every retry (`batch-queue.ts`), until an epoch bump (`resolution.ts`).
//
// Unlike Java's producer, each partition has its own epoch, unless the producer is transactional.

import { sequenceAfter } from '@sendonce/kafka-protocol/record-batch';
import type { ProducerIdentity } from '@sendonce/kafka-protocol/transport';
import { CallbackDeadline } from '../time/deadline.ts';
import type { BatchPartition, ProduceAttempt, ProducerBatch } from './batch.ts';
import { BatchQueue } from './batch-queue.ts';
import type { BufferPool } from './buffer-pool.ts';
import type { Decision } from './decision.ts';
import { InFlightGate } from './in-flight-gate.ts';
import { LeaderLog } from './leader-log.ts';
import { notResequenced, type ResolutionTrigger, resolutionStep } from './resolution.ts';
import type { SendPermit } from './send-permit.ts';
import type { Topic } from './topic.ts';

/**
 * A broker remembers a producer's last five batches of a partition, and recognises a resend of those alone. So the span from the oldest
 * pending batch to the newest one sent is at most five batches, both included (rule C5).
 */
const spanMax = 5;
// See rule C10 (epoch bumps and sequence wraparound).
/** The largest epoch that the protocol can carry. After it, the partition needs a new producer ID. */
export const lastEpoch = 32_767;

// See rules C9 (sequence recovery) and C10 (epoch bumps and sequence wraparound).
/**
 * - `flowing`: normal operation.
 * - `resolving`: determining which batches were written, before any gets new sequence numbers.
 * - `awaitingIdentity`: nothing is sent until there is a new producer ID or, in an outbox relay's partition, that relay's next epoch.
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
  /** If the producer has a transactional ID, all partitions share the epoch that the transaction's coordinator has assigned. */
  readonly transactionalId?: string | undefined;
}

/** What a partition needs of the sender. The methods that begin with `on` are the callbacks of its timers. */
export interface PartitionHost {
  /** Whether brokers reject batches of an older epoch. If not, a new producer ID replaces each epoch bump (`sender/epoch-fence.ts`). */
  readonly fencesByEpoch: boolean;
  onDeliveryTimeout(partition: Partition, batch: ProducerBatch, nowMs: number): void;
  onLinger(partition: Partition): void;
  onRetryTime(partition: Partition): void;
}

// See rules C2 to C7 (numbering and sending batches in order), C9 (sequence recovery) and C10 (epoch bumps and sequence wraparound).
/**
 * The state machine of one partition: it assigns sequence numbers, picks the next batch to send, and resolves batches
 * whose delivery status is unknown. It does no I/O and reads no clock: calls pass the time and return decisions.
 */
export class Partition implements BatchPartition {
  readonly topic: Topic;
  readonly index: number;
  // See rule C22 (a relay's identity).
  /** The outbox relay's permit under which all of this object's records are sent, or `null` if they are the application's own. */
  permit: SendPermit | null = null;
  /** The `Partition` objects of this Kafka partition: the application's, then one for each outbox relay. They share this array and a leader. */
  siblings: Partition[] = [this];

  // ---- leader and sender state

  /** The ID of the partition's leader, or -1 while none is known. */
  leaderId = -1;
  leaderEpoch = -1;
  /** Whether the partition has new records, for which the sender will check it at the end of this turn of the event loop. */
  hasNewRecords = false;
  /** Whether the open batch is held back to collect more records, until its broker has responded or its linger time is up. */
  isLingering = false;
  /** Whether the partition is listed in its leader's send queue, as one that may have a batch for the next request. */
  isInBrokerQueue = false;
  /** The number of the last produce request to take a batch of this Kafka partition, so that it takes no second. `siblings[0]` keeps it. */
  requestNumber = 0;
  /** The number of failures since the last acknowledgement, which sets the backoff. Attempts that fail together count as one. */
  failures = 0;
  retryAtMs = 0;
  unknownTopicResponses = 0;
  /** When data loss was last logged, to rate-limit the warning. */
  lossWarnedAtMs = Number.NEGATIVE_INFINITY;

  readonly linger: CallbackDeadline;
  readonly retry: CallbackDeadline;
  readonly #host: PartitionHost;

  // ---- batches

  readonly #queue: BatchQueue;
  /** The batch that accepts records, if any. It is cached here because every record needs it. */
  open: ProducerBatch | null = null;
  // See rule C18 (`lingerMs` is an upper bound).
  /** Whether the open batch may be sent although it is not full. */
  openIsDue = false;
  /** The size of the last closed batch, which is the initial capacity of the next one. */
  capacityHintBytes = 0;
  respondedAtMs = Number.NEGATIVE_INFINITY;
  storedAtMs = Number.NEGATIVE_INFINITY;
  outstanding = 0;
  /** Whether responses to attempts still in flight are ignored. Set by `stop`, until the partition joins a new transaction. */
  #isStopped = false;
  readonly #memory: BufferPool;

  // ---- producer ID, epoch and sequence

  state: PartitionState = 'flowing';
  producerId: bigint;
  epoch: number;
  nextSequence = 0;

  readonly #settings: PartitionSettings;
  readonly #gate = new InFlightGate();
  readonly #log = new LeaderLog();

  // ---- resolution

  #trigger: ResolutionTrigger = 'delivery-timeout';
  #probe: ProducerBatch | null = null;
  /** Whether a batch resent to learn its status got an error other than a sequence error, which proves nothing about the log. */
  #wasRefusedOtherwise = false;
  #decisions: Decision[] = [];

  constructor(
    topic: Topic,
    index: number,
    identity: ProducerIdentity,
    settings: PartitionSettings,
    memory: BufferPool,
    host: PartitionHost,
  ) {
    this.topic = topic;
    this.index = index;
    this.producerId = identity.producerId;
    this.epoch = identity.epoch;
    this.#settings = settings;
    this.#memory = memory;
    this.#queue = new BatchQueue(memory);
    this.#host = host;
    this.linger = new CallbackDeadline(() => host.onLinger(this));
    this.retry = new CallbackDeadline(() => host.onRetryTime(this));
  }

  /** Sets up this new object to send an outbox relay's records, those of `permit`, to the same Kafka partition as `shared`. */
  serve(permit: SendPermit, shared: Partition): void {
    this.permit = permit;
    this.siblings = shared.siblings;
    this.siblings.push(this);
    this.leaderEpoch = shared.leaderEpoch;
    this.#awaitRelayIdentity();
  }

  #awaitRelayIdentity(): void {
    if (this.permit === null || !this.#settings.idempotence) return;
    this.state = 'awaitingIdentity';
    this.producerId = -1n;
  }

  /** The highest current `failures` among the application's and the relays' objects for this Kafka partition, which share its leader. */
  get leaderFailures(): number {
    return Math.max(...this.siblings.map(({ failures }) => failures));
  }

  deliveryTimeoutPassed(batch: ProducerBatch, nowMs: number): void {
    this.#host.onDeliveryTimeout(this, batch, nowMs);
  }

  // ---- the batch queue

  get sequenced(): readonly ProducerBatch[] {
    return this.#queue.sequenced;
  }

  /** The batches without sequence numbers, oldest first, including the open one. */
  get unsent(): readonly ProducerBatch[] {
    return this.#queue.unsent;
  }

  // See rule C18 (`lingerMs` is an upper bound).
  /** Whether a batch is in flight, or is queued ahead of the open one. The open batch may then linger, to collect more records. */
  get isBusy(): boolean {
    if (this.outstanding > 0) return true;
    const oldest = this.#queue.oldestUnsent;
    return oldest !== null && oldest !== this.open;
  }

  /** The partition's name in errors and warnings. */
  get name(): string {
    return `partition ${this.topic.name}-${this.index}`;
  }

  /** Whether the partition has pending records. */
  get isWaitedFor(): boolean {
    return this.oldestUnsettled !== undefined;
  }

  get oldestUnsettled(): ProducerBatch | undefined {
    return this.#queue.all.find(({ state }) => state !== 'settled');
  }

  /** Records why the queued batches cannot be sent, as the cause for those that time out meanwhile. */
  noteProblem(error: Error): void {
    for (const batch of this.#queue.all)
      if (batch.state !== 'settled' && batch.attempt === null) batch.lastError = error;
  }

  /** Whether the partition has no work and no timers, so it can be dropped. */
  get isIdle(): boolean {
    // A relay's partition asks for a producer ID only when it has a batch, so it can be idle in the state `awaitingIdentity`.
    if ((this.state !== 'flowing' && this.permit === null) || this.#queue.all.length > 0 || this.outstanding > 0)
      return false;
    return !(this.hasNewRecords || this.isLingering || this.isInBrokerQueue || this.retry.isSet);
  }

  /** Whether it has had a batch or a relay's sibling. If it is then dropped as idle, its successor needs a new epoch or producer ID. */
  get wasUsed(): boolean {
    return this.#queue.all.length > 0 || this.capacityHintBytes > 0 || this.siblings.length > 1;
  }

  /** Whether `batch` is the oldest sequenced one. An out-of-order error for a later one only follows from an earlier failure. */
  isOldest(batch: ProducerBatch): boolean {
    return this.#queue.sequencedCount > 0 && this.#queue.all[0] === batch;
  }

  /** Queues a new batch, which accepts records until it is closed. */
  add(batch: ProducerBatch): void {
    this.#queue.add(batch);
    this.openIsDue = false;
    if (batch.state === 'open') this.open = batch;
  }

  /** Closes the open batch, so that it accepts no more records. */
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

  // ---- choosing the next batch

  // See rule C7 (one batch in flight until the leader acknowledges one).
  /** Whether several batches may be in flight to this broker. With idempotence, it must first have acknowledged one, and recently. */
  gateIsOpen(brokerId: number, nowMs: number): boolean {
    return !this.#settings.idempotence || this.#gate.isOpenTo(brokerId, nowMs);
  }

  /** Returns the batch to send next, or `null`: one that is resent, as a retry or to learn its status, or else the oldest unsent one. */
  next(leaderId: number, nowMs: number): ProducerBatch | null {
    if (this.state === 'awaitingIdentity') return null;
    if (this.state === 'resolving') return this.outstanding === 0 ? this.#probe : null;
    const gateIsOpen = this.gateIsOpen(leaderId, nowMs);
    if (this.outstanding >= (gateIsOpen ? this.#settings.maxInFlight : 1)) return null;
    const { all, sequencedCount, oldestUnsent } = this.#queue;
    for (let index = 0; index < sequencedCount; index++) {
      const batch = all[index]!;
      if (batch.attempt !== null || batch.state === 'settled') continue;
      // This batch awaits a retry, and all earlier ones are in flight or complete. No later batch may overtake it (rules C4 and C6).
      if (index >= spanMax) return null;
      return batch.waitsForHead && index > 0 ? null : batch;
    }
    if (sequencedCount >= spanMax && this.#settings.idempotence) return null;
    if (oldestUnsent === null || (oldestUnsent === this.open && !this.openIsDue)) return null;
    return oldestUnsent;
  }

  /** Assigns the producer ID, epoch and sequence number at a batch's first attempt (rule C2). The sender writes them into the header. */
  #assignSequence(batch: ProducerBatch): void {
    batch.producerId = this.producerId;
    batch.epoch = this.epoch;
    if (this.#settings.idempotence) {
      batch.baseSequence = this.nextSequence;
      this.nextSequence = sequenceAfter(this.nextSequence, batch.recordCount);
    }
    this.#queue.noteSequenced();
  }

  /** Starts an attempt for the batch that `next` returned. */
  startAttempt(batch: ProducerBatch, brokerId: number, nowMs: number): ProduceAttempt {
    if (!batch.hasSequence) this.#assignSequence(batch);
    if (batch.state !== 'settled') batch.moveTo('inFlight');
    const attempt: ProduceAttempt = {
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

  // ---- outcomes

  // See rule C12 (stale responses change nothing).
  /** Ends an attempt. Call it once for each, before you apply the outcome. Returns `false` if that outcome must be ignored. */
  attemptEnded(attempt: ProduceAttempt, wasSent: boolean): boolean {
    const { batch } = attempt;
    if (batch.attempt !== attempt) return false;
    batch.attempt = null;
    this.outstanding--;
    if (wasSent) {
      batch.wasSent = true;
      batch.attempts++;
    } else if (!batch.wasSent) {
      // The acknowledgement of a later batch may have marked this one as stored. That was wrong, since none of its attempts was ever sent.
      batch.knownStored = false;
    }
    batch.releaseIfDone(this.#memory);
    return !this.#isStopped;
  }

  /**
   * Handles the acknowledgement of a batch, which may show that earlier batches of its epoch were written too. The leader keeps the
   * producer's state until `rememberedUntilMs`.
   */
  stored(attempt: ProduceAttempt, baseOffset: bigint, nowMs: number, rememberedUntilMs: number): readonly Decision[] {
    const { batch } = attempt;
    const { all, sequencedCount } = this.#queue;
    const index = all.indexOf(batch);
    if (!attempt.ofFormerTopic) this.#leaderHas(attempt, index, baseOffset, nowMs, rememberedUntilMs);
    batch.knownStored = true;
    this.#acknowledge(batch, baseOffset);
    for (let later = index + 1; later < sequencedCount; later++) all[later]!.waitsForHead = false;
    this.#queue.trim();
    return this.#advanceAndTakeDecisions(nowMs);
  }

  /** Infers from an acknowledgement either that the leader's log was truncated, or that the leader has the earlier batches too. */
  #leaderHas(
    { batch, brokerId }: ProduceAttempt,
    index: number,
    baseOffset: bigint,
    nowMs: number,
    rememberedUntilMs: number,
  ): void {
    if (this.#log.acknowledged(batch, baseOffset, rememberedUntilMs)) {
      this.#logTruncated(index);
      this.#decisions.push({ do: 'report-truncation' });
      return;
    }
    this.#gate.openTo(brokerId, nowMs, rememberedUntilMs);
    if (!this.#settings.idempotence) return;
    for (let earlier = 0; earlier < index; earlier++) {
      const before = this.#queue.all[earlier]!;
      // A batch whose attempts were all rejected was not written, whatever this leader accepts.
      const mayBeStored = before.inDoubtAttempts > 0 || before.attempt !== null;
      if (!before.needsOwnAck && mayBeStored) before.knownStored = true;
    }
  }

  /**
   * Called when the leader's log was truncated or recreated, so that it may hold a batch without its predecessors. Batches go one at a time
   * again, and each of the first `count` counts as written only by its own acknowledgement.
   */
  #logTruncated(count = this.#queue.sequencedCount): void {
    this.#gate.close();
    for (let index = 0; index < count; index++) this.#queue.all[index]!.needsOwnAck = true;
  }

  /**
   * Called when the topic was deleted and created again, or its cluster was replaced. Offsets restart, and the leader has no producer
   * state. Attempts in flight are marked, because their responses say nothing about the new topic.
   */
  topicRecreated(): void {
    this.#log.recreated();
    this.#logTruncated();
    for (const batch of this.sequenced) {
      batch.inDoubtInFormerTopic = batch.inDoubtAttempts;
      if (batch.attempt !== null) batch.attempt.ofFormerTopic = true;
    }
  }

  // See rule C3 (a retry keeps its sequence numbers).
  /** Handles a retriable failure. A batch that was ever sent keeps its sequence numbers for the retry, and any other may release them. */
  retriable(batch: ProducerBatch, nowMs: number): readonly Decision[] {
    if (batch.state === 'inFlight') batch.moveTo(this.state === 'resolving' ? 'resolving' : 'retrying');
    if (!batch.wasSent && this.state === 'flowing') this.#releaseSequences();
    this.#queue.trim();
    return this.#advanceAndTakeDecisions(nowMs);
  }

  /** Handles OUT_OF_ORDER_SEQUENCE_NUMBER and UNKNOWN_PRODUCER_ID. */
  outOfOrder(
    batch: ProducerBatch,
    trigger: 'out-of-order' | 'unknown-producer',
    logStartOffset: bigint,
    nowMs: number,
  ): readonly Decision[] {
    if (batch.knownStored) {
      // A later batch's acknowledgement has shown that this one is stored. The broker does not remember its offset, so it succeeds with -1.
      this.#acknowledge(batch, -1n);
      this.#queue.trim();
      return this.#advanceAndTakeDecisions(nowMs);
    }
    if (this.state === 'resolving') {
      if (batch === this.#probe) {
        batch.isRefused = true;
        batch.refusedOtherwise = false;
      }
      if (batch.state === 'inFlight') batch.moveTo('resolving');
      this.#log.startOffset = logStartOffset;
      return this.#advanceAndTakeDecisions(nowMs);
    }
    if (batch.state === 'inFlight') batch.moveTo('retrying');
    if (this.isOldest(batch)) {
      this.#log.startOffset = logStartOffset;
      return this.resolve(trigger, nowMs);
    }
    batch.waitsForHead = true;
    return this.#decided();
  }

  /** Handles a rejection during resolution that is no sequence error, as for size. An earlier attempt may still have been stored. */
  refusedWhileResolving(batch: ProducerBatch, nowMs: number): readonly Decision[] {
    batch.isRefused = true;
    batch.refusedOtherwise = true;
    this.#wasRefusedOtherwise = true;
    if (batch.state === 'inFlight') batch.moveTo('resolving');
    return this.#advanceAndTakeDecisions(nowMs);
  }

  replace(whole: ProducerBatch, halves: readonly ProducerBatch[]): void {
    this.#queue.replace(whole, halves);
  }

  // See rules C9 (sequence recovery) and C8 (the delivery timeout).
  /**
   * Called when a batch has failed for its callers. Unless it is known to be stored, its sequence numbers may leave a gap, so a resolution
   * starts or the transaction must abort. If it is the newest batch with numbers and was never sent, they are reused instead.
   */
  ended(batch: ProducerBatch, trigger: ResolutionTrigger, nowMs: number): readonly Decision[] {
    if (batch.hasSequence && this.#settings.idempotence) {
      if (batch.knownStored) {
        this.#queue.trim();
        return this.#advanceAndTakeDecisions(nowMs);
      }
      const isLastSequenced = this.#queue.all[this.#queue.sequencedCount - 1] === batch;
      if (this.state !== 'flowing' || batch.wasSent || batch.attempt !== null || !isLastSequenced) {
        return this.resolve(trigger, nowMs);
      }
      this.nextSequence = batch.baseSequence;
    }
    this.#queue.remove(batch);
    if (batch === this.open) this.open = null;
    return this.#decided();
  }

  resolve(trigger: ResolutionTrigger, nowMs: number): readonly Decision[] {
    if (this.#settings.transactionalId !== undefined) {
      const cause = this.#queue.all[0]?.lastError ?? null;
      this.#decisions.push({ do: 'abort-transaction', trigger, cause });
      return this.#decided();
    }
    if (this.state === 'flowing') {
      this.#moveTo('resolving');
      this.#trigger = trigger;
      this.#wasRefusedOtherwise = false;
      for (const batch of this.sequenced) {
        batch.isRefused = false;
        if (batch.state === 'retrying') batch.moveTo('resolving');
      }
      this.#decisions.push({ do: 'report-resolution', trigger });
    }
    return this.#advanceAndTakeDecisions(nowMs);
  }

  /** Called for a new leader, which may have other producer state. Batches go singly again, and a resolution resends rejected ones. */
  leaderChanged(nowMs: number): readonly Decision[] {
    this.#gate.close();
    this.connectionLost();
    return this.#advanceAndTakeDecisions(nowMs);
  }

  /** Called for a lost request or a new leader. The broker's producer state may differ now, so a resolution resends rejected batches. */
  connectionLost(): void {
    if (this.state !== 'resolving') return;
    for (const batch of this.sequenced) batch.isRefused = false;
  }

  /** Stops sending, because the producer stopped or its transaction failed. Returns the pending batches. */
  stop(): readonly ProducerBatch[] {
    this.#isStopped = true;
    this.open = null;
    return this.#queue.clear().filter(({ state }) => state !== 'settled');
  }

  // See rules X3 (one epoch for a whole transaction) and C7 (one batch in flight until the leader acknowledges one).
  /**
   * Called before the partition's first batch in a transaction. That batch is sent alone, because Redpanda accepts it with any sequence
   * number. Sequence numbers continue from the last commit under the same producer ID and epoch, and otherwise restart at 0.
   */
  joinTransaction({ producerId, epoch }: ProducerIdentity): void {
    this.#gate.close();
    if (this.producerId === producerId && this.epoch === epoch && !this.#isStopped) return;
    if (this.outstanding > 0) throw new Error(`${this.name} still has requests of an earlier transaction in flight`);
    this.#isStopped = false;
    this.producerId = producerId;
    this.epoch = epoch;
    this.nextSequence = 0;
    this.#log.epochBegins(false);
  }

  /**
   * Called when another cluster has replaced the former one at the same address, and nothing is in flight. Pending batches get new sequence
   * numbers, since no earlier attempt can have reached this cluster.
   */
  restartIn({ producerId, epoch }: ProducerIdentity): readonly Decision[] {
    for (const batch of this.sequenced) {
      batch.inDoubtInFormerTopic = batch.inDoubtAttempts;
      if (batch.knownStored) this.#acknowledge(batch, -1n);
    }
    this.#queue.releaseAllSequences();
    this.state = 'flowing';
    this.#probe = null;
    // The cluster was replaced, and the new one may issue the same producer ID and epoch as the old. A transactional partition gets those
    // in `joinTransaction`, which would see no change and skip its reset. An ID of -1 makes it start afresh.
    this.producerId = this.#settings.transactionalId === undefined ? producerId : -1n;
    this.epoch = epoch;
    this.#awaitRelayIdentity();
    this.nextSequence = 0;
    this.#gate.close();
    this.#log.recreated();
    this.#log.epochBegins(false);
    return this.#decided();
  }

  // See rule C10 (epoch bumps and sequence wraparound).
  /** Ends the state `awaitingIdentity`. The partition continues under a new producer ID or, if it is an outbox relay's, its next epoch. */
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

  #advanceAndTakeDecisions(nowMs: number): readonly Decision[] {
    this.#advance(nowMs);
    return this.#decided();
  }

  /** Returns the decisions that the sender has yet to carry out, and clears them. */
  #decided(): readonly Decision[] {
    if (this.#decisions.length === 0) return nothing;
    const decisions = this.#decisions;
    this.#decisions = [];
    return decisions;
  }

  /** Completes a written batch, unless its callers were already notified. */
  #acknowledge(batch: ProducerBatch, baseOffset: bigint): void {
    if (batch.state === 'settled') return;
    batch.moveTo('settled');
    batch.releaseIfDone(this.#memory);
    this.#decisions.push({ do: 'acknowledge', batch, baseOffset });
  }

  #releaseSequences(): void {
    this.nextSequence = this.#queue.releaseSequences() ?? this.nextSequence;
  }

  /** Takes a running resolution's next step once nothing is in flight: picks a batch to resend, resumes sending, or bumps the epoch. */
  #advance(nowMs: number): void {
    if (this.state !== 'resolving' || this.outstanding > 0) return;
    this.#probe = null;
    for (const batch of this.sequenced) if (batch.knownStored) this.#acknowledge(batch, -1n);
    this.#queue.trim();
    const step = resolutionStep(this.sequenced);
    switch (step.do) {
      case 'probe':
        this.#probe = step.batch;
        return;
      case 'continue':
        this.#moveTo('flowing');
        this.#releaseSequences();
        return;
      case 'bump':
        this.#bump(nowMs);
    }
  }

  /** Ends a resolution with a new epoch or producer ID. Batches that could be duplicated or reordered fail, and the rest are renumbered. */
  #bump(nowMs: number): void {
    const { sequenced } = this;
    const dataLossSuspected = this.#suspectsDataLoss(sequenced[0]!, nowMs);
    for (const batch of notResequenced(sequenced)) {
      batch.moveTo('settled');
      this.#decisions.push({ do: batch.mayBeStored ? 'give-up' : 'fail-overtaken', batch });
    }
    const renumbered = this.#queue.releaseAllSequences();
    this.nextSequence = 0;
    this.#gate.close();
    this.#log.epochBegins(dataLossSuspected);
    if (this.permit !== null) this.#moveTo('awaitingIdentity');
    else if (this.epoch >= lastEpoch || !this.#host.fencesByEpoch) {
      this.#moveTo('awaitingIdentity');
      this.#decisions.push({ do: 'renew-identity' });
    } else {
      this.#moveTo('flowing');
      this.epoch++;
    }
    this.#decisions.push({ do: 'report-bump', report: { trigger: this.#trigger, renumbered, dataLossSuspected } });
  }

  /** Whether the leader seems to have lost acknowledged records, once it has rejected every batch of a resolution. */
  #suspectsDataLoss(oldest: ProducerBatch, nowMs: number): boolean {
    // A failed or unsent batch leaves a gap in the sequence numbers, and a truncation has been reported already. Either explains the
    // leader's rejections, so they are no sign of a new loss.
    const hasGap = oldest.state === 'settled' || !oldest.wasSent || oldest.needsOwnAck;
    return !hasGap && !this.#wasRefusedOtherwise && this.#log.lacksAcknowledged(this.#trigger, nowMs);
  }
}

const nothing: readonly Decision[] = [];
