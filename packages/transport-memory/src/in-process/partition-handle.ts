import { ConfigError } from '@sendonce/foundation';
import { type FieldReader, optional, text, wholeNumber } from '@sendonce/foundation/option-reader';
import { type DumpRow, dumpLog, dumpNewest } from '../log/dump.ts';
import type { ProducerBatchMetadata, ProducerEntry } from '../log/producer-state.ts';
import type { Controller } from '../replication/controller.ts';
import type { Partition } from '../replication/partition.ts';
import type { PartitionMember } from '../replication/partition-member.ts';

/** A copy of a replica's producer state for one producer ID (a "notebook" entry in the tutorial). */
export interface ProducerStateEntry {
  readonly producerId: bigint;
  readonly epoch: number;
  /** The most recent batches, oldest first; at most five. */
  readonly batches: readonly ProducerBatchMetadata[];
  /** When the last batch was appended, by the leader's clock, in milliseconds since the Unix epoch. */
  readonly lastWriteMs: number;
  /** The first offset of the producer's open transaction, if it has one. */
  readonly transactionOffset?: number;
}

/**
 * Inspects and manipulates a partition. A `brokerId` argument selects that broker's replica; the default is the
 * leader's or, if there is no leader, the one with the longest log.
 */
export class PartitionHandle {
  readonly #topic: string;
  readonly #index: number;
  readonly #controller: Controller;

  constructor(controller: Controller, topic: string, index: number) {
    this.#controller = controller;
    this.#topic = text(topic, 'topic');
    this.#index = wholeNumber(undefined)(index, 'partition');
    this.#partition();
  }

  /** The leader's broker ID, or -1 if there is no leader. */
  get leader(): number {
    return this.#partition().leadership.leader;
  }

  /** The leader's epoch, which grows with each election. */
  get leaderEpoch(): number {
    return this.#partition().leadership.leaderEpoch;
  }

  /** Broker IDs of the in-sync replicas. */
  get isr(): readonly number[] {
    return this.#partition().leadership.isr;
  }

  /** Broker IDs of all replicas, the preferred leader first. */
  get replicas(): readonly number[] {
    return this.#partition().assigned;
  }

  /** Records below this offset are on all in-sync replicas and can be consumed. */
  get highWatermark(): number {
    return this.#member().replica.highWatermark;
  }

  /** No open transaction has records below this offset. `read_committed` consumers read up to it. */
  get lastStableOffset(): number {
    return this.#member().replica.lastStableOffset;
  }

  /** The first offset that the log still holds. */
  get logStartOffset(): number {
    return this.#member().replica.log.logStartOffset;
  }

  /** The offset that the next record will get. */
  get logEndOffset(): number {
    return this.#member().replica.log.logEndOffset;
  }

  /** Returns the batch headers. `newest` limits the result to that many of the latest batches. */
  log(brokerId?: number, { newest }: { readonly newest?: number | undefined } = {}): DumpRow[] {
    const { log } = this.#member(brokerId).replica;
    return newest === undefined ? dumpLog(log) : dumpNewest(log, newest);
  }

  /** Returns the stored bytes of each batch. Do not modify them: all replicas share them. */
  batches(brokerId?: number): Buffer[] {
    return Array.from(this.#member(brokerId).replica.log.batches(), ({ bytes }) => bytes);
  }

  /** Returns a copy of what the replica remembers about each producer ID. */
  producerState(brokerId?: number): ProducerStateEntry[] {
    return copyEntries(this.#member(brokerId).replica.copyState());
  }

  /**
   * Rebuilds the producer state from the log alone. It equals `producerState()` unless entries were truncated or
   * deleted.
   */
  rebuiltProducerState(brokerId?: number): ProducerStateEntry[] {
    return copyEntries(this.#member(brokerId).replica.rebuildFromLog());
  }

  /** Returns the offsets of the replica's producer state snapshots. */
  snapshots(brokerId?: number): number[] {
    return this.#member(brokerId).replica.snapshotOffsets;
  }

  /**
   * Moves leadership to an in-sync replica, by default the next available one, as a reassignment or leader rebalance
   * does.
   * @throws {ConfigError} if the replica is out of sync or down.
   */
  moveLeader(brokerId?: number): void {
    this.#controller.moveLeader(this.#partition(), optional(readBrokerId)(brokerId, 'brokerId'));
  }

  /**
   * Runs an unclean leader election: an out-of-sync replica becomes leader, by default the available one with the
   * longest log. Acknowledged records may be lost; the `unclean-election` event reports how many.
   * @throws {ConfigError} if the partition has a leader, or no other replica is available.
   */
  uncleanElection(brokerId?: number): void {
    this.#controller.uncleanElection(this.#partition(), optional(readBrokerId)(brokerId, 'brokerId'));
  }

  /**
   * Advances the log start offset, at most to the high watermark, like DeleteRecords. Does nothing without a leader.
   * @throws {ConfigError} if `offset` is not a non-negative integer.
   */
  deleteRecordsBefore(offset: number): void {
    this.#partition().deleteRecordsBefore(wholeNumber(undefined)(offset, 'offset'));
  }

  /** Applies retention now. Otherwise it is applied when a segment rolls, and every five minutes. */
  enforceRetention(): void {
    this.#partition().cleaner.enforceRetention();
  }

  /**
   * Compacts the log now, including the active segment, up to the last stable offset and `min.compaction.lag.ms`.
   * Returns the number of records removed. Does nothing without a leader.
   * @throws {ConfigError} if the topic's `cleanup.policy` does not include `compact`.
   */
  compact(): number {
    if (this.#member().replica.config.isCompacted) return this.#partition().cleaner.compact();
    throw new ConfigError(
      `compact: topic "${this.#topic}" is not compacted. Create it with configs: { 'cleanup.policy': 'compact' }.`,
      ['topic'],
    );
  }

  /** Expires idle producer IDs on every replica now. Returns those that the leader expired. */
  expireProducers(): bigint[] {
    return this.#onEach((member) => member.replica.expireProducers());
  }

  /** Clears the producer state on every replica. The log is unchanged. */
  forgetProducers(): void {
    this.#onEach((member) => member.replica.forgetProducers());
  }

  /** Deletes the producer state snapshots, so that the next restart replays the whole log. */
  loseSnapshots(brokerId?: number): void {
    for (const member of this.#members(brokerId)) member.replica.loseSnapshots();
  }

  /** Damages each snapshot, so that the next restart detects corruption. */
  damageSnapshots(brokerId?: number): void {
    for (const member of this.#members(brokerId)) member.replica.damageSnapshots();
  }

  #onEach<T>(act: (member: PartitionMember) => T): T {
    const shown = this.#member();
    for (const member of this.#partition().members) if (member !== shown) act(member);
    return act(shown);
  }

  #members(brokerId: number | undefined): readonly PartitionMember[] {
    return brokerId === undefined ? this.#partition().members : [this.#member(brokerId)];
  }

  #member(brokerId?: number): PartitionMember {
    const partition = this.#partition();
    if (brokerId === undefined) return partition.shown;
    const member = partition.member(readBrokerId(brokerId, 'brokerId'));
    if (member !== undefined) return member;
    throw new ConfigError(
      `broker ${brokerId} has no replica of ${this.#topic}-${this.#index}; its replicas are on ${partition.assigned.join(', ')}`,
      ['brokerId'],
    );
  }

  /** Looked up each time, since the topic may have been recreated. */
  #partition(): Partition {
    const partition = this.#controller.partition(this.#topic, this.#index);
    if (partition !== undefined) return partition;
    throw new ConfigError(`partition ${this.#index} of topic "${this.#topic}" does not exist`, ['topic', 'partition']);
  }
}

const readBrokerId: FieldReader<number> = (given, field) => wholeNumber(undefined, { min: 1 })(given, field);

function copyEntries(entries: Map<bigint, ProducerEntry>): ProducerStateEntry[] {
  return Array.from(entries, ([producerId, { epoch, batches, lastWriteMs, transactionOffset }]) => ({
    producerId,
    epoch,
    batches: [...batches],
    lastWriteMs,
    ...(transactionOffset !== null && { transactionOffset }),
  }));
}
