import type { Runtime } from '@sendonce/foundation';
import { SendonceError, within } from '@sendonce/foundation';
import { protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
import type { ClusterView, Leader } from '../cluster/cluster-view.ts';
import { clusterSource, fetchSourceOf } from '../observe/error-sources.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { Supervisor } from '../observe/supervisor.ts';
import { confirmTopics } from '../partition/confirm-topics.ts';
import type { Position } from '../partition/leader-epochs.ts';
import type { Partition } from '../partition/partition.ts';
import { backoffMs } from '../time/backoff.ts';
import type { EpochEnd } from './fetch-request.ts';

interface Dependencies {
  readonly runtime: Runtime;
  readonly cluster: ClusterView;
  readonly errors: OngoingErrors;
  readonly supervisor: Supervisor;
  readonly onRetry: () => void;
}

const longestPauseMs = 1_000;
/** Fetch errors are reported only if they last this long, so that brief ones, as in a leader change, are not. */
const graceMs = 5_000;
/** If a response is this late, metadata is refreshed: the broker may be frozen and no longer the leader. */
export const lateAfterMs = 1_000;
/**
 * If the leader's epoch is lower than the position's, the leader is assumed to be outdated, and validation is retried this many times.
 * After that, the position's epoch is assumed to come from another log, and is discarded.
 */
const staleLeaderTries = 30;

/**
 * Handles partitions whose fetch failed or whose position is not in the log. Such a partition is *postponed*: it is not fetched until a
 * backoff and a metadata refresh have passed, and it does not block the other partitions.
 */
export class Recovery {
  readonly #deps: Dependencies;
  /** Consecutive failures per partition. */
  readonly #failures = new Map<Partition, number>();
  readonly #needsMetadata = new Set<Partition>();
  #isFindingLeaders = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Drops every reference to a partition. */
  clear(): void {
    this.#failures.clear();
    this.#needsMetadata.clear();
  }

  isPostponed(partition: Partition): boolean {
    return this.#needsMetadata.size > 0 && this.#needsMetadata.has(partition);
  }

  hasNoLeader(partition: Partition): void {
    this.#needsMetadata.add(partition);
  }

  /** Starts the backoff and metadata refresh for postponed partitions. Also forgets the errors of partitions that have been revoked. */
  proceed(): void {
    for (const partition of this.#failures.keys()) {
      if (partition.state !== 'gone') continue;
      this.#failures.delete(partition);
      this.#needsMetadata.delete(partition);
      this.#deps.errors.forget(fetchSourceOf(partition));
    }
    if (this.#needsMetadata.size > 0 && !this.#isFindingLeaders) this.#deps.supervisor.watch(this.#findLeaders());
  }

  succeeded(partition: Partition): void {
    if (this.#failures.size > 0 && this.#failures.delete(partition)) this.#deps.errors.ended(fetchSourceOf(partition));
  }

  refused(partition: Partition, errorCode: number): void {
    const reason =
      this.#deps.cluster.faultOf(partition.topic) ?? `The broker returned ${protocolErrorName(errorCode)}.`;
    this.invalid(partition, reason);
  }

  invalid(partition: Partition, reason: string): void {
    this.failed(partition, new SendonceError(reason, { code: 'FETCH', retriable: true }));
  }

  failed(partition: Partition, error: unknown): void {
    if (this.#deps.supervisor.isClosed || partition.state !== 'running') return;
    this.#postpone(partition);
    this.#deps.errors.failed(fetchSourceOf(partition), error, graceMs);
  }

  /** Applies the leader's response to the validation of the partition's position. */
  validated(partition: Partition, leader: Leader, end: EpochEnd | undefined): void {
    const { last } = partition.fetching.epochs;
    if (end?.errorCode !== protocolErrorCodes.NONE) {
      this.refused(partition, end?.errorCode ?? protocolErrorCodes.UNKNOWN_SERVER_ERROR);
    } else if (end.offset >= 0) {
      const agreed = partition.fetching.epochs.agreesUntil(end);
      if (agreed.offset >= partition.fetching.offset) partition.fetching.validate(leader);
      else this.leavePosition(partition, agreed);
    } else if (last > leader.epoch && (this.#failures.get(partition) ?? 0) < staleLeaderTries) {
      const reason = `The position has leader epoch ${last}, but the leader, broker ${leader.brokerId}, is in epoch ${leader.epoch}.`;
      this.invalid(partition, reason);
    } else partition.fetching.forgetEpochs();
  }

  /**
   * Restarts a partition whose fetch position is not in the leader's log, so that it gets a new position. The records that were already
   * fetched are handled first, because the log may no longer have them.
   */
  leavePosition(partition: Partition, truncatedAt: Position | null): void {
    if (partition.handling.passedTo < partition.fetching.offset) {
      this.#postpone(partition);
      return;
    }
    this.succeeded(partition);
    partition.fetching.noteTruncation(truncatedAt);
    partition.restart();
  }

  /**
   * Refreshes metadata, unless recent responses had shown, when the fetch was sent, that none of the topics was recreated. This is needed
   * for fetches that identify topics by name, as before Kafka 3.1, because their records could come from a recreated topic unnoticed.
   */
  async confirmTopicsIfStale(partitions: readonly Partition[], sentAtMs: number): Promise<void> {
    if (partitions.some((partition) => partition.topicId !== undefined && partition.isTopicUnconfirmed(sentAtMs)))
      await confirmTopics(this.#deps, partitions);
  }

  /** Refreshes metadata because a response is late. A failure is not reported, since it may only mean that more brokers are slow. */
  checkLeaders(): void {
    const { cluster, errors } = this.#deps;
    cluster.refresh().then(
      () => errors.ended(clusterSource),
      () => {},
    );
  }

  async #refreshMetadata(): Promise<void> {
    const { cluster, errors, supervisor } = this.#deps;
    try {
      await cluster.refresh();
      errors.ended(clusterSource);
    } catch (error) {
      if (!supervisor.isClosed) errors.failed(clusterSource, error, graceMs);
    }
  }

  #postpone(partition: Partition): void {
    const failures = (this.#failures.get(partition) ?? 0) + 1;
    this.#failures.set(partition, failures);
    this.#deps.cluster.noteFailures(partition, failures);
    this.#needsMetadata.add(partition);
    partition.fetching.validate(null);
    partition.unconfirmTopic();
  }

  /** Refreshes metadata with exponential backoff, so that a leaderless partition costs almost nothing. */
  async #findLeaders(): Promise<void> {
    const { cluster, onRetry, runtime, supervisor } = this.#deps;
    this.#isFindingLeaders = true;
    try {
      let failures = 0;
      for (const partition of this.#needsMetadata) failures = Math.max(failures, this.#failures.get(partition) ?? 0);
      await supervisor.sleep(backoffMs(failures, longestPauseMs, runtime));
      // The wait is limited because the broker that serves metadata may be frozen too. The known leaders are then tried again.
      if (!supervisor.isClosed) await within(lateAfterMs, this.#refreshMetadata(), runtime);
      for (const partition of this.#needsMetadata) {
        if (cluster.leaderOf(partition) >= 0 || partition.state === 'gone') this.#needsMetadata.delete(partition);
        else {
          const reason = cluster.faultOf(partition.topic) ?? `Partition ${partition.name} has no leader.`;
          this.failed(partition, new SendonceError(reason, { code: 'NO_LEADER', retriable: true }));
        }
      }
    } finally {
      this.#isFindingLeaders = false;
    }
    onRetry();
  }
}
