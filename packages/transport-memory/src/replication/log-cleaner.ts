import type { Runtime } from '@sendonce/foundation';
import { retentionCheckMs } from '../config/broker-configs.ts';
import type { Decompress } from '../log/batch-check.ts';
import type { Replica } from '../log/replica.ts';

/** What the cleaner needs from its partition. */
export interface CleanedPartition {
  readonly leader: { readonly replica: Replica } | undefined;
  /** The leader's replica and then those that follow it; none without a leader. */
  readonly activeReplicas: readonly Replica[];
  deleteRecordsBefore(offset: number): void;
}

/**
 * Applies a partition's `cleanup.policy`. The periodic checks run lazily, when a client uses the partition: an idle
 * broker has no timer, so a simulation can finish.
 */
export class LogCleaner {
  readonly #partition: CleanedPartition;
  readonly #runtime: Runtime;
  readonly #decompress: Decompress;
  #retentionCheckedMs: number;
  #compactionCheckedMs: number;

  constructor(partition: CleanedPartition, runtime: Runtime, decompress: Decompress) {
    this.#partition = partition;
    this.#runtime = runtime;
    this.#decompress = decompress;
    this.#retentionCheckedMs = runtime.monotonicMs();
    this.#compactionCheckedMs = this.#retentionCheckedMs;
  }

  runDueChecks(): void {
    const config = this.#partition.leader?.replica.config;
    if (config === undefined) return;
    const nowMs = this.#runtime.monotonicMs();
    if (nowMs - this.#retentionCheckedMs >= retentionCheckMs) {
      this.#retentionCheckedMs = nowMs;
      this.enforceRetention();
    }
    if (config.isCompacted && nowMs - this.#compactionCheckedMs >= config.cleanerBackoffMs) {
      this.#compactionCheckedMs = nowMs;
      this.#compactIfDirty();
    }
  }

  segmentRolled(): void {
    this.#deleteSegments();
    this.#compactIfDirty();
  }

  /** Also deletes the active segment, if all its records have expired. */
  enforceRetention(): void {
    const replicas = this.#partition.activeReplicas;
    const [leader] = replicas;
    if (leader?.config.isDeletable && leader.log.hasExpired(leader.config.retentionMs, this.#runtime.wallClockMs()))
      for (const replica of replicas) replica.roll();
    this.#deleteSegments();
  }

  /** Compacts whatever the dirty ratio, including the active segment. Returns the number of records that the leader removed. */
  compact(): number {
    const [removed = 0] = this.#partition.activeReplicas.map((replica) => {
      replica.roll();
      return replica.compact(this.#decompress);
    });
    return removed;
  }

  #deleteSegments(): void {
    const [leader] = this.#partition.activeReplicas;
    if (!leader?.config.isDeletable) return;
    const { log, config, highWatermark } = leader;
    this.#partition.deleteRecordsBefore(log.retainedFrom(config, this.#runtime.wallClockMs(), highWatermark));
  }

  #compactIfDirty(): void {
    for (const replica of this.#partition.activeReplicas)
      if (replica.needsCompaction) replica.compact(this.#decompress);
  }
}
