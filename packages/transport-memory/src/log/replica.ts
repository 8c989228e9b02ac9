import type { Runtime } from '@sendonce/foundation';
import type { LogConfig } from '../config/cluster-configs.ts';
import type { RecordEvent } from '../config/events.ts';
import type { ProfileRules } from '../config/profile.ts';
import type { Decompress } from './batch-check.ts';
import { compact } from './compaction.ts';
import type { LogBatch } from './log-batch.ts';
import { isOlderThan, PartitionLog } from './partition-log.ts';
import { type EndedTransaction, type ProducerEntry, ProducerState } from './producer-state.ts';
import { SpareBuffers } from './spare-buffers.ts';

export interface ReplicaOptions {
  readonly topic: string;
  readonly partition: number;
  readonly brokerId: number;
  readonly rules: ProfileRules;
  readonly runtime: Runtime;
  readonly record: RecordEvent;
  readonly config: LogConfig;
  readonly firstOffset: number;
  readonly producerIdExpirationCheckMs: number;
}

/** Kafka's `index.interval.bytes`. */
const indexIntervalBytes = 4_096;

/** One broker's copy of a partition: the log, the producer state that follows from it, and the snapshots of that state. */
export class Replica {
  readonly brokerId: number;
  readonly log: PartitionLog;
  /** Buffer pool for appends as the leader. Retention frees a segment at a time. */
  readonly spares: SpareBuffers;
  highWatermark: number;
  readonly #options: ReplicaOptions;
  /** The producer state before each of these offsets. */
  readonly #snapshots = new Map<number, ReadonlyMap<bigint, ProducerEntry> | 'damaged'>();
  /** Aborted transactions, in the order of their markers: durable, as Kafka's transaction index is. */
  #aborted: EndedTransaction[] = [];
  #config: LogConfig;
  #state: ProducerState;
  #lastCheckMs: number;

  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.brokerId = options.brokerId;
    this.log = new PartitionLog(options.config, options.firstOffset);
    this.#config = options.config;
    this.spares = new SpareBuffers(2 * options.config.segmentBytes);
    this.highWatermark = this.log.logEndOffset;
    this.#state = this.#newState();
    this.#lastCheckMs = options.runtime.monotonicMs();
  }

  get config(): LogConfig {
    return this.#config;
  }

  set config(config: LogConfig) {
    this.#config = config;
    this.log.limits = config;
    this.#state.expirationMs = config.producerIdExpirationMs;
  }

  /** No open transaction has records below this offset. Its first ones may have been deleted. */
  get lastStableOffset(): number {
    const { highWatermark, log } = this;
    return Math.min(highWatermark, Math.max(log.logStartOffset, this.#state.firstUnstableOffset(highWatermark)));
  }

  /**
   * Aborted transactions relevant to a fetch from `from` to `to`, in marker order. As in Kafka, some later ones are
   * included, because the offset index bounds the range only to within four kilobytes.
   */
  abortedBetween(from: number, to: number): EndedTransaction[] {
    if (this.#aborted.length === 0 || from === to) return [];
    let upTo = this.log.logEndOffset;
    let bytes = 0;
    for (const { baseOffset, sizeBytes } of this.log.batchesFrom(to)) {
      if (bytes >= indexIntervalBytes) {
        upTo = baseOffset;
        break;
      }
      bytes += sizeBytes;
    }
    return this.#aborted.filter(({ firstOffset, markerOffset }) => markerOffset >= from && firstOffset < upTo);
  }

  /** Whether `read_committed` consumers skip the batch: it is a marker, or its transaction was aborted. */
  isHidden({ baseOffset, header: { isControl, isTransactional, producerId } }: LogBatch): boolean {
    if (isControl || !isTransactional) return isControl;
    return this.#aborted.some(
      (each) => each.producerId === producerId && each.firstOffset <= baseOffset && baseOffset < each.markerOffset,
    );
  }

  /** Offsets of the snapshots, ascending. */
  get snapshotOffsets(): number[] {
    return [...this.#snapshots.keys()].sort((one, other) => one - other);
  }

  /** What is known of a producer now. */
  findProducer(producerId: bigint): ProducerEntry | undefined {
    this.#runDueCheck();
    if (
      this.#options.rules.expiry === 'exact' &&
      this.#state.expireOne(producerId, this.#options.runtime.wallClockMs())
    ) {
      this.#report([producerId], 'idle');
    }
    return this.#state.find(producerId);
  }

  /** A copy of the producer state as it is now. */
  copyState(): Map<bigint, ProducerEntry> {
    this.#runDueCheck();
    if (this.#options.rules.expiry === 'exact') this.expireProducers();
    return this.#state.copyEntries();
  }

  // See rule M4.
  /**
   * Appends a batch and updates the producer state. Returns whether a segment rolled, which snapshots the prior state.
   */
  append(batch: LogBatch): boolean {
    this.#runDueCheck();
    const rolls = this.log.rollsFor(batch);
    if (rolls) this.#takeSnapshot();
    this.log.append(batch);
    const ended = this.#state.note(batch);
    if (ended !== null) this.#state.forgetEnded(this.highWatermark);
    if (ended?.isCommit === false) this.#aborted.push(ended);
    return rolls;
  }

  /** Starts a new segment, so that the records so far can be deleted or compacted. */
  roll(): void {
    this.#takeSnapshot();
    this.log.roll();
  }

  /** Whether enough of the log is uncompacted, a record has waited too long, or a tombstone has expired. */
  get needsCompaction(): boolean {
    const { isCompacted, minCleanableDirtyRatio, maxCompactionLagMs } = this.#config;
    if (!isCompacted) return false;
    const nowMs = this.#options.runtime.wallClockMs();
    let bytes = 0;
    let dirtyBytes = 0;
    for (const batch of this.#compactable(nowMs)) {
      const isDirty = batch.nextOffset > this.log.compactedUpTo;
      if (isDirty && isOlderThan(batch, maxCompactionLagMs, nowMs)) return true;
      if (batch.deleteHorizonMs !== null && batch.deleteHorizonMs <= nowMs) return true;
      bytes += batch.sizeBytes;
      if (isDirty) dirtyBytes += batch.sizeBytes;
    }
    return dirtyBytes > minCleanableDirtyRatio * bytes;
  }

  /** Compacts the closed segments. Returns the number of records removed, markers included. */
  compact(decompress: Decompress): number {
    const nowMs = this.#options.runtime.wallClockMs();
    const replacements = compact([...this.#compactable(nowMs)], {
      nowMs,
      decompress,
      deleteRetentionMs: this.#config.deleteRetentionMs,
      isHidden: (batch) => this.isHidden(batch),
      isLastOfProducer: ({ header, lastOffset }) => {
        const entry = this.findProducer(header.producerId);
        return entry?.lastOffset === lastOffset || entry?.batches.at(-1)?.lastOffset === lastOffset;
      },
    });
    this.log.replace(replacements);
    let removed = 0;
    const gone = new Set<number>();
    for (const [batch, replacement] of replacements) {
      removed += batch.header.recordCount - (replacement?.header.recordCount ?? 0);
      if (replacement === null) gone.add(batch.baseOffset);
    }
    // Without its marker, a consumer would take the producer's later transactions for the aborted one.
    this.#aborted = this.#aborted.filter(({ markerOffset }) => !gone.has(markerOffset));
    // Likewise, an older snapshot may have a transaction open whose marker is gone.
    for (const offset of this.#snapshots.keys()) if (offset < this.log.compactedUpTo) this.#snapshots.delete(offset);
    return removed;
  }

  /** The batches before the active segment, the first open transaction and the minimum compaction lag. */
  *#compactable(nowMs: number): Generator<LogBatch, void, undefined> {
    const { minCompactionLagMs } = this.#config;
    const upTo = Math.min(this.log.activeBaseOffset, this.lastStableOffset);
    for (const batch of this.log.batches()) {
      if (batch.nextOffset > upTo || (minCompactionLagMs > 0 && !isOlderThan(batch, minCompactionLagMs, nowMs))) return;
      yield batch;
    }
  }

  // See rule M6.
  /** Removes batches that end at or after `offset`, and their producer state. */
  truncateTo(offset: number): LogBatch[] {
    const removed = this.log.truncateTo(offset);
    this.highWatermark = Math.min(this.highWatermark, this.log.logEndOffset);
    for (const snapshotOffset of this.#snapshots.keys()) {
      if (snapshotOffset > this.log.logEndOffset) this.#snapshots.delete(snapshotOffset);
    }
    this.#aborted = this.#aborted.filter(({ markerOffset }) => markerOffset < this.log.logEndOffset);
    if (removed.length > 0) this.#rebuildState();
    return removed;
  }

  /** Starts again, empty, at `offset`: the leader has nothing older. */
  restartAt(offset: number): void {
    this.log.restartAt(offset);
    this.highWatermark = offset;
    this.#snapshots.clear();
    this.#aborted = [];
    this.#state = this.#newState();
  }

  deleteBefore(offset: number): void {
    this.log.deleteBefore(offset);
    this.highWatermark = Math.max(this.highWatermark, this.log.logStartOffset);
    this.#aborted = this.#aborted.filter(({ markerOffset }) => markerOffset >= this.log.logStartOffset);
    const oldestSegment = this.log.segmentBaseOffsets[0]!;
    for (const snapshotOffset of this.#snapshots.keys()) {
      if (snapshotOffset < oldestSegment) this.#snapshots.delete(snapshotOffset);
    }
    this.#report(this.#state.forgetBefore(this.log.logStartOffset), 'retention');
  }

  // See rule M4.
  /** Recovery: loads the newest valid snapshot and replays the log after it. */
  restart({ cleanStop }: { readonly cleanStop: boolean }): void {
    if (cleanStop) this.#takeSnapshot();
    this.#rebuildState();
    if (this.#options.rules.restartNarrows) this.#state.narrow(this.#options.rules.snapshotWindow);
    this.#report(this.#state.expire(this.#options.runtime.wallClockMs()), 'idle');
    this.#lastCheckMs = this.#options.runtime.monotonicMs();
  }

  // See rule M5.
  /** Runs the expiry check now, as the broker does at its interval. */
  expireProducers(): bigint[] {
    const gone = this.#state.expire(this.#options.runtime.wallClockMs());
    this.#report(gone, 'idle');
    return gone;
  }

  /** Clears the producer state, except what open transactions need. */
  forgetProducers(): void {
    const inTransaction = [...this.#state.entries()].filter(([, { transactionOffset }]) => transactionOffset !== null);
    this.#state = this.#newState();
    for (const [producerId, entry] of inTransaction) this.#state.restore(producerId, entry);
    this.#snapshots.clear();
  }

  loseSnapshots(): void {
    this.#snapshots.clear();
  }

  damageSnapshots(): void {
    for (const offset of this.#snapshots.keys()) this.#snapshots.set(offset, 'damaged');
  }

  /** The state that the log alone gives, without any snapshot. */
  rebuildFromLog(): Map<bigint, ProducerEntry> {
    const state = this.#newState();
    for (const batch of this.log.batches()) state.note(batch);
    state.forgetBefore(this.log.logStartOffset);
    state.expire(this.#options.runtime.wallClockMs());
    return new Map(state.entries());
  }

  #newState(): ProducerState {
    return new ProducerState({
      rules: this.#options.rules,
      producerIdExpirationMs: this.#config.producerIdExpirationMs,
    });
  }

  #takeSnapshot(): void {
    const entries = this.#state.copyEntries();
    for (const entry of entries.values()) entry.narrow(this.#options.rules.snapshotWindow);
    this.#snapshots.set(this.log.logEndOffset, entries);
  }

  #rebuildState(): void {
    const state = this.#newState();
    let replayFrom = this.log.logStartOffset;
    for (const offset of this.snapshotOffsets.reverse()) {
      const entries = this.#snapshots.get(offset)!;
      if (entries === 'damaged') {
        this.#refuseSnapshot(offset);
        continue;
      }
      for (const [producerId, entry] of entries) state.restore(producerId, entry.copy());
      // Even if below the log start: the segment still has those batches, and the snapshot is stale without them.
      replayFrom = offset;
      break;
    }
    for (const batch of this.log.batchesFrom(replayFrom)) state.note(batch);
    state.forgetBefore(this.log.logStartOffset);
    this.#state = state;
  }

  #refuseSnapshot(offset: number): void {
    this.#snapshots.delete(offset);
    const { topic, partition, brokerId, record } = this.#options;
    record({ type: 'snapshot-refused', topic, partition, brokerId, offset, reason: 'the CRC32C does not match' });
  }

  /**
   * Runs the periodic expiry check lazily, on access. The result is the same, but an idle broker has no timer, so a
   * simulation can finish.
   */
  #runDueCheck(): void {
    const { runtime, producerIdExpirationCheckMs } = this.#options;
    const nowMs = runtime.monotonicMs();
    const checks = Math.floor((nowMs - this.#lastCheckMs) / producerIdExpirationCheckMs);
    if (checks < 1) return;
    this.#lastCheckMs += checks * producerIdExpirationCheckMs;
    const checkedAtMs = runtime.wallClockMs() - (nowMs - this.#lastCheckMs);
    this.#report(this.#state.expire(checkedAtMs), 'idle');
  }

  #report(producerIds: readonly bigint[], reason: 'idle' | 'retention'): void {
    const { topic, partition, brokerId, record } = this.#options;
    for (const producerId of producerIds) {
      record({ type: 'producer-forgotten', topic, partition, brokerId, producerId, reason });
    }
  }
}
