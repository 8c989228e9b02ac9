import type { Runtime } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import {
  batchHeaderBytes,
  placeBatch,
  type RecordBatchHeader,
  readBatchHeader,
} from '@sendonce/kafka-protocol/record-batch';
import type { PartitionResult, ProduceRequest, ProducerIdentity } from '@sendonce/kafka-protocol/transport';
import { type DelayRange, drawDelayMs } from '../config/delay-line.ts';
import type { EventLog } from '../config/events.ts';
import { hasProducerId, LogBatch } from '../log/log-batch.ts';
import { encodeMarker, type TransactionMarker } from '../log/marker.ts';
import type { Replica } from '../log/replica.ts';
import { isInOpenTransaction } from '../log/verification.ts';
import { type AppendOutcome, appendAsLeader, type LeaderAppendOptions } from './leader-append.ts';
import { elect, firstAvailable, type Leadership, noLeader } from './leadership.ts';
import { LogCleaner } from './log-cleaner.ts';
import type { AckEnd, PartitionMember } from './partition-member.ts';
import {
  completed,
  isMoving,
  movedTo,
  type Placement,
  reverted,
  type SettledPlacement,
  settledOn,
} from './placement.ts';
import { copyFromLeader, truncateToLeader } from './replication.ts';

export interface PartitionOptions extends LeaderAppendOptions {
  readonly replicationDelay: DelayRange;
  /** How long a broker takes to learn of a new leader. */
  readonly metadataDelay: DelayRange;
  readonly runtime: Runtime;
  readonly events: EventLog;
  /** Whether the controller counts the broker as up. */
  readonly isAvailable: (brokerId: number) => boolean;
}

/** The Produce request fields that apply to all of its batches. */
export interface ProduceTerms extends Pick<ProduceRequest, 'acks' | 'timeoutMs' | 'transaction'> {
  /** If true, the log may keep the batch's bytes without copying. */
  readonly isOwned?: boolean | undefined;
}

/** Errors that Kafka returns without the log start offset. */
const withoutLogStart: readonly number[] = [
  protocolErrorCodes.CORRUPT_MESSAGE,
  protocolErrorCodes.MESSAGE_TOO_LARGE,
  protocolErrorCodes.NOT_LEADER_OR_FOLLOWER,
];

/** Completes one partition of a Produce request. Called once, possibly synchronously, unless the broker dies. */
export type ProduceDone = (result: PartitionResult) => void;

const { NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS, NOT_ENOUGH_REPLICAS_AFTER_APPEND, REQUEST_TIMED_OUT } =
  protocolErrorCodes;

// See rule M6.
/** A partition: its replicas, leadership and replication. */
export class Partition {
  readonly topic: string;
  readonly index: number;
  readonly cleaner: LogCleaner;
  readonly #options: PartitionOptions;
  readonly #where: { readonly topic: string; readonly partition: number };
  readonly #watchers = new Set<() => void>();
  #members: readonly PartitionMember[];
  #placement: Placement;
  #leadership: Leadership;
  #hasEnded = false;

  constructor(members: readonly PartitionMember[], leadership: Leadership, options: PartitionOptions) {
    this.topic = options.topic;
    this.index = options.index;
    this.#members = members;
    this.#placement = settledOn(members.map(({ brokerId }) => brokerId));
    this.#where = { topic: options.topic, partition: options.index };
    this.#leadership = leadership;
    this.#options = options;
    this.cleaner = new LogCleaner(this, options.runtime, options.decompress);
  }

  /** The controller's view, which brokers may not have received yet. */
  get leadership(): Leadership {
    return this.#leadership;
  }

  get members(): readonly PartitionMember[] {
    return this.#members;
  }

  /** The replica assignment, including any reassignment in progress. */
  get placement(): Placement {
    return this.#placement;
  }

  get assigned(): readonly number[] {
    return this.#placement.replicas;
  }

  member(brokerId: number): PartitionMember | undefined {
    return this.members.find((member) => member.brokerId === brokerId);
  }

  /** The leader, if it is running and knows that it leads. */
  get leader(): PartitionMember | undefined {
    const leader = this.member(this.#leadership.leader);
    return leader?.process.isRunning && leader.believesItLeads ? leader : undefined;
  }

  /** The leader's replica and then those that follow it; none without a leader. */
  get activeReplicas(): Replica[] {
    const { leader } = this;
    if (leader === undefined) return [];
    return [leader, ...this.members.filter((member) => member.follows(leader))].map(({ replica }) => replica);
  }

  /**
   * The leader known to a replica, or to the controller for a broker without one (KIP-951). Undefined if there is none.
   */
  leaderKnownTo(member: PartitionMember | undefined): PartitionResult['currentLeader'] {
    const { leader, leaderEpoch } = member?.view ?? this.#leadership;
    return leader === noLeader ? undefined : { brokerId: leader, leaderEpoch };
  }

  /** The replica that represents the partition: the leader or, without one, the longest log. */
  get shown(): PartitionMember {
    const leader = this.member(this.#leadership.leader);
    if (leader !== undefined) return leader;
    return this.members.reduce((longest, member) =>
      member.replica.log.logEndOffset > longest.replica.log.logEndOffset ? member : longest,
    );
  }

  /** Calls `watcher` when more records are readable or the leader changes. Returns a function that unsubscribes. */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher);
    return () => void this.#watchers.delete(watcher);
  }

  // ---- the leader's part of a produce request

  produce(brokerId: number, sent: Uint8Array, terms: ProduceTerms, done: ProduceDone): void {
    const { acks, timeoutMs, transaction, isOwned = false } = terms;
    const member = this.member(brokerId);
    if (member === undefined || !member.believesItLeads) {
      done(this.#notLeader(member));
      return;
    }
    const minInsyncReplicas = this.#minInsyncReplicas(member);
    if (acks === 'all' && member.view.isr.length < minInsyncReplicas) {
      done(
        this.#refused(
          member,
          NOT_ENOUGH_REPLICAS,
          `${member.view.isr.length} in-sync replica(s), but minInsyncReplicas is ${minInsyncReplicas}`,
        ),
      );
      return;
    }
    const nowMs = this.#options.runtime.wallClockMs();
    const position = {
      leaderEpoch: member.view.leaderEpoch,
      nowMs,
      isInTransaction: transaction !== undefined,
      isOwned,
    };
    const outcome = appendAsLeader(member, sent, position, this.#options);
    this.#report(member, outcome);
    if (outcome.kind === 'refused') {
      const { errorCode, reason, recordErrors } = outcome;
      done({ ...this.#refused(member, errorCode, reason), ...(recordErrors && { recordErrors }) });
      return;
    }
    const { baseOffset, lastOffset } = outcome.kind === 'stored' ? outcome.batch : outcome;
    if (outcome.kind === 'stored') {
      this.#replicate(member);
      if (outcome.rolled) this.cleaner.segmentRolled();
    }
    const appendedMs = outcome.kind === 'stored' ? nowMs : outcome.timestampMs;
    const respond = (errorCode: number): void => done(this.#stored(member, errorCode, baseOffset, appendedMs));
    if (acks === 'all')
      member.awaitReplication(lastOffset + 1, timeoutMs, (end) => respond(this.#ackError(member, end)));
    else respond(protocolErrorCodes.NONE);
  }

  /**
   * Before a transaction's first batch is appended, its coordinator must confirm the partition. Returns the verifying
   * leader, or null if no verification is needed.
   */
  beginVerification(brokerId: number, batch: Uint8Array, version: 1 | 2): ProducerIdentity | null {
    const member = this.member(brokerId);
    if (!member?.believesItLeads || batch.length < batchHeaderBytes) return null;
    const header = readBatchHeader(batch);
    if (!header.isTransactional || !hasProducerId(header)) return null;
    if (isInOpenTransaction(member.replica.findProducer(header.producerId), header)) return null;
    member.verifications.begin(header, version === 2);
    return { producerId: header.producerId, epoch: header.producerEpoch };
  }

  /**
   * Appends a transaction marker and returns its offset; null if the producer or coordinator epoch is stale, since the
   * marker would end a newer transaction.
   */
  appendMarker(leader: PartitionMember, marker: TransactionMarker): number | null {
    const { replica, verifications, view } = leader;
    const entry = replica.findProducer(marker.producerId);
    if (entry !== undefined && (entry.epoch > marker.epoch || entry.coordinatorEpoch > marker.coordinatorEpoch))
      return null;
    const nowMs = this.#options.runtime.wallClockMs();
    const offset = replica.log.logEndOffset;
    const bytes = encodeMarker(marker, nowMs);
    placeBatch(bytes, BigInt(offset), view.leaderEpoch);
    replica.append(new LogBatch(bytes, nowMs));
    verifications.forget(marker.producerId);
    this.#replicate(leader);
    return offset;
  }

  // ---- replication

  #replicate(leader: PartitionMember): void {
    for (const follower of this.members) this.#fetchFrom(leader, follower);
    this.#advanceHighWatermark(leader);
  }

  #fetchFrom(leader: PartitionMember, follower: PartitionMember): void {
    if (!follower.follows(leader) || follower.isFetching) return;
    this.#truncate(leader, follower);
    const { replicationDelay, runtime } = this.#options;
    const delayMs = drawDelayMs(replicationDelay, runtime);
    if (delayMs <= 0) {
      this.#copy(leader, follower);
      return;
    }
    follower.isFetching = true;
    runtime.schedule(delayMs, () => {
      follower.isFetching = false;
      if (!this.#members.includes(follower)) return;
      // The leader may have changed, and this fetch blocked one from the new leader.
      const current = this.members.find((member) => follower.follows(member));
      if (current === undefined) return;
      this.#copy(current, follower);
      this.#advanceHighWatermark(current);
    });
  }

  #copy(leader: PartitionMember, follower: PartitionMember): void {
    copyFromLeader(follower, leader);
    leader.noteFollowerEnd(follower.brokerId, follower.replica.log.logEndOffset);
    this.#expandIsr(leader, follower);
  }

  /** A follower that has just fetched is caught up. */
  #expandIsr(leader: PartitionMember, follower: PartitionMember): void {
    const { brokerId } = follower;
    const isCurrent = leader.view.leaderEpoch === this.#leadership.leaderEpoch;
    if (!isCurrent || this.#leadership.isr.includes(brokerId) || !this.#options.isAvailable(brokerId)) return;
    const isr = this.assigned.filter((id) => id === brokerId || this.#leadership.isr.includes(id));
    this.#leadership = { ...this.#leadership, isr };
    leader.view = this.#leadership;
    this.#options.events.record({ type: 'isr-expanded', ...this.#where, brokerId, isr });
    // Deferred: completing the reassignment may remove the leader in mid-operation.
    if (isMoving(this.#placement)) this.#options.runtime.endOfTurn(() => this.#completeMove());
  }

  /** Records on all in-sync replicas are committed: they become readable, and acks=all requests complete. */
  #advanceHighWatermark(leader: PartitionMember): void {
    let committed = leader.replica.log.logEndOffset;
    for (const brokerId of leader.view.isr) {
      if (brokerId !== leader.brokerId) committed = Math.min(committed, leader.followerEnd(brokerId));
    }
    if (committed <= leader.replica.highWatermark) return;
    leader.replica.highWatermark = committed;
    for (const follower of this.members) {
      if (!follower.follows(leader)) continue;
      const { replica } = follower;
      replica.highWatermark = Math.min(replica.log.logEndOffset, committed);
    }
    this.#notifyWatchers();
    leader.settleReplicated();
  }

  // ---- changes of leadership

  /** Applies the controller's decision. Each running broker learns of it after its metadata delay. */
  decide(next: Leadership): void {
    const before = this.#leadership;
    if (next === before) return;
    this.#leadership = next;
    const removed = before.isr.filter((brokerId) => !next.isr.includes(brokerId));
    for (const brokerId of removed)
      this.#options.events.record({ type: 'isr-shrunk', ...this.#where, brokerId, isr: next.isr });
    if (next.leaderEpoch === before.leaderEpoch) {
      const leader = this.member(next.leader);
      if (leader?.process.isRunning) this.learn(leader);
      return;
    }
    if (this.member(next.leader) === undefined)
      this.#options.events.record({ type: 'partition-offline', ...this.#where });
    else
      this.#options.events.record({
        type: 'leader-elected',
        ...this.#where,
        leader: next.leader,
        leaderEpoch: next.leaderEpoch,
      });
    for (const member of this.members) this.inform(member);
  }

  /** Sends the decision to a replica after its metadata delay. */
  inform(member: PartitionMember): void {
    const { metadataDelay, runtime } = this.#options;
    const delayMs = drawDelayMs(metadataDelay, runtime);
    if (delayMs <= 0) this.learn(member);
    else runtime.schedule(delayMs, () => this.learn(member));
  }

  /** Applies the latest decision on a running replica. */
  learn(member: PartitionMember): void {
    // The replica may have been removed meanwhile.
    if (!member.process.isRunning || !this.#members.includes(member)) return;
    member.view = this.#leadership;
    if (member.believesItLeads) {
      for (const follower of this.members) this.#follow(follower, member);
      this.#advanceHighWatermark(member);
      this.#notifyWatchers();
      return;
    }
    member.loseLeadership();
    const leader = this.leader;
    if (leader === undefined) return;
    this.#follow(member, leader);
    this.#advanceHighWatermark(leader);
  }

  #follow(follower: PartitionMember, leader: PartitionMember): void {
    if (!follower.follows(leader)) return;
    this.#truncate(leader, follower);
    this.#fetchFrom(leader, follower);
  }

  // Also needed outside leadership changes: the leader may have been paused during one and resumed before being
  // notified.
  #truncate(leader: PartitionMember, follower: PartitionMember): void {
    if (follower.truncatedInEpoch === leader.view.leaderEpoch) return;
    follower.truncatedInEpoch = leader.view.leaderEpoch;
    const recordsRemoved = truncateToLeader(follower, leader);
    if (recordsRemoved > 0) {
      const toOffset = follower.replica.log.logEndOffset;
      this.#options.events.record({
        type: 'log-truncated',
        ...this.#where,
        brokerId: follower.brokerId,
        toOffset,
        recordsRemoved,
      });
    }
  }

  /** The committed records that this replica lacks, which would be lost if it became leader. */
  committedRecordsMissingFrom(member: PartitionMember): number {
    const [best] = [...this.members].sort((one, other) => other.replica.highWatermark - one.replica.highWatermark);
    const { log, highWatermark } = best!.replica;
    const own = member.replica.log;
    // Compaction copies batches, so they are identified by offset and epoch.
    const idOf = ({ baseOffset, header }: LogBatch): string => `${baseOffset} ${header.partitionLeaderEpoch}`;
    const kept = new Set(Array.from(own.batches(), idOf));
    let missing = 0;
    for (const batch of log.batches()) {
      const isCompactedAway = batch.baseOffset >= own.logStartOffset && batch.nextOffset <= own.compactedUpTo;
      if (batch.lastOffset < highWatermark && !kept.has(idOf(batch)) && !isCompactedAway)
        missing += batch.header.recordCount;
    }
    return missing;
  }

  // ---- reassignment

  /**
   * Reassigns the partition to these brokers, the preferred leader first. Old replicas stay until the new ones have
   * caught up. `join` creates a replica on a new broker.
   */
  moveTo(target: readonly number[], join: (brokerId: number) => PartitionMember): void {
    this.#placement = movedTo(target, this.#placement);
    this.#members = this.assigned.map((brokerId) => this.member(brokerId) ?? join(brokerId));
    const joined = this.#placement.adding.map((brokerId) => this.member(brokerId)!);
    this.#completeMove();
    for (const member of joined) this.inform(member);
  }

  /** Cancels the reassignment. Returns false if that would lose records. */
  cancelMove(): boolean {
    const settled = reverted(this.#placement, this.#leadership.isr);
    if (settled !== null) this.#settle(settled);
    return settled !== null;
  }

  #completeMove(): void {
    const settled =
      isMoving(this.#placement) && !this.#hasEnded ? completed(this.#placement, this.#leadership.isr) : null;
    if (settled !== null) this.#settle(settled);
  }

  #settle({ replicas, isr }: SettledPlacement): void {
    const removed = this.#members.filter(({ brokerId }) => !replicas.includes(brokerId));
    this.#placement = settledOn(replicas);
    this.#members = replicas.map((brokerId) => this.member(brokerId)!);
    const { leader } = this.#leadership;
    const next = replicas.includes(leader) ? leader : firstAvailable(isr, replicas, this.#options.isAvailable);
    // Removing a replica bumps the epoch even if the leader is unchanged, so that brokers and clients notice.
    const isSame = removed.length === 0 && next === leader;
    this.decide({ ...(isSame ? this.#leadership : elect(this.#leadership, next)), isr });
    for (const member of removed) this.#dismiss(member);
  }

  #dismiss(member: PartitionMember): void {
    member.view = this.#leadership;
    if (member.process.isRunning) member.loseLeadership();
  }

  /**
   * The topic was deleted: nothing more is appended, replicated or acknowledged. A paused broker cannot fail its
   * pending requests.
   */
  end(): void {
    this.#leadership = elect(this.#leadership, noLeader);
    this.#hasEnded = true;
    for (const member of this.members) this.#dismiss(member);
    this.#notifyWatchers();
  }

  /** Whether the topic was deleted. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  // ---- record deletion

  /** Moves the log start, at most to the high watermark. An in-sync replica that is paused may lead next, so it moves too. */
  deleteRecordsBefore(offset: number): void {
    const active = this.activeReplicas;
    const [leader] = active;
    if (leader === undefined) return;
    const upTo = Math.min(offset, leader.highWatermark);
    if (upTo <= leader.log.logStartOffset) return;
    for (const { brokerId, replica } of this.members)
      if (active.includes(replica) || this.#leadership.isr.includes(brokerId)) replica.deleteBefore(upTo);
    this.#options.events.record({ type: 'records-deleted', ...this.#where, logStartOffset: upTo });
  }

  // ---- responses

  /** As in Kafka 4, a minimum above the replication factor means all replicas. */
  #minInsyncReplicas({ replica }: PartitionMember): number {
    return Math.min(replica.config.minInsyncReplicas, this.assigned.length);
  }

  #ackError(leader: PartitionMember, end: AckEnd): number {
    if (end === 'timed-out') return REQUEST_TIMED_OUT;
    if (end === 'not-leader') return NOT_LEADER_OR_FOLLOWER;
    const enough = leader.view.isr.length >= this.#minInsyncReplicas(leader);
    return enough ? protocolErrorCodes.NONE : NOT_ENOUGH_REPLICAS_AFTER_APPEND;
  }

  #stored(member: PartitionMember, errorCode: number, baseOffset: number, appendedMs: number): PartitionResult {
    if (errorCode !== protocolErrorCodes.NONE) {
      return errorCode === NOT_LEADER_OR_FOLLOWER
        ? this.#notLeader(member)
        : this.#refused(member, errorCode, 'appended by the leader, but not sufficiently replicated');
    }
    return {
      topic: this.topic,
      partition: this.index,
      errorCode,
      baseOffset: BigInt(baseOffset),
      logAppendTimeMs: member.replica.config.timestampType === 'LogAppendTime' ? appendedMs : -1,
      logStartOffset: BigInt(member.replica.log.logStartOffset),
    };
  }

  #notLeader(member: PartitionMember | undefined): PartitionResult {
    const result = this.#refused(member, NOT_LEADER_OR_FOLLOWER, 'this broker is not the leader of the partition');
    const currentLeader = this.leaderKnownTo(member);
    return currentLeader === undefined ? result : { ...result, currentLeader };
  }

  #refused(member: PartitionMember | undefined, errorCode: number, errorMessage: string): PartitionResult {
    return {
      topic: this.topic,
      partition: this.index,
      errorCode,
      errorMessage,
      baseOffset: -1n,
      logAppendTimeMs: -1,
      logStartOffset:
        member === undefined || withoutLogStart.includes(errorCode) ? -1n : BigInt(member.replica.log.logStartOffset),
    };
  }

  #report({ brokerId }: PartitionMember, outcome: AppendOutcome): void {
    const { events } = this.#options;
    if (outcome.kind === 'stored' && !events.hasListener('batch-stored')) {
      events.count('batch-stored');
      return;
    }
    const where = { ...this.#where, brokerId };
    if (outcome.kind === 'refused') {
      const { header, errorCode, reason, expectedSequence } = outcome;
      if (header === null) events.record({ type: 'batch-damaged', ...where, errorCode, reason });
      else
        events.record({ type: 'batch-refused', ...where, ...numbersOf(header), errorCode, reason, expectedSequence });
      return;
    }
    const numbers = numbersOf(outcome.header);
    if (outcome.kind === 'recognised') {
      events.record({ type: 'batch-recognised', ...where, ...numbers, baseOffset: outcome.baseOffset });
    } else {
      events.emit({ type: 'batch-stored', ...where, ...numbers, baseOffset: outcome.batch.baseOffset });
    }
  }

  #notifyWatchers(): void {
    for (const watcher of [...this.#watchers]) watcher();
  }
}

function numbersOf({ producerId, producerEpoch, baseSequence, recordCount }: RecordBatchHeader) {
  return { producerId, producerEpoch, baseSequence, recordCount };
}
