import { type Runtime, SendonceError } from '@sendonce/producer-core/transport';
import type { Fetcher } from '../fetch/fetcher.ts';
import { nameOf } from '../model/topic-partition.ts';
import {
  assignmentSource,
  fetchSourceOf,
  groupSource,
  locationOf,
  sourceOf,
  startSource,
} from '../observe/error-sources.ts';
import type { Observer } from '../observe/observer.ts';
import { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { Partition } from '../partition/partition.ts';
import { Condition } from '../time/condition.ts';
import { inBackground } from '../time/in-background.ts';
import type { AssignmentWait } from './assignment-wait.ts';
import type { EndOffsets } from './end-offsets.ts';
import { PartitionProgress, type Still } from './partition-progress.ts';
import { type PartitionSample, type ProgressSample, stallsOf } from './stalls.ts';
import type { PartitionFacts } from './standstill.ts';

const checkEveryMs = 5_000;

export interface ProgressDependencies {
  readonly runtime: Runtime;
  readonly observer: Observer;
  readonly errors: OngoingErrors;
  readonly partitions: ReadonlyMap<string, Partition>;
  readonly fetcher: Fetcher;
  readonly endOffsets: EndOffsets;
  readonly assignmentWait: AssignmentWait;
  /** How long a broker may hold back available records to reach `fetchMinBytes`. */
  readonly fetchWaitMs: number;
}

/**
 * Gathers the facts from which health is decided, and reports stalls (rule H1). It samples positions periodically, so it adds no cost per
 * message. Also repeats the reports of ongoing errors.
 */
export class ProgressWatch {
  readonly #dependencies: ProgressDependencies;
  /** Apart from the errors, whose sources end their own. */
  readonly #stalls: OngoingErrors;
  readonly #closing: Condition;
  /** By partition name, so that a standstill outlasts being revoked and assigned again. */
  readonly #progress = new Map<string, PartitionProgress>();
  #isClosed = false;

  constructor(dependencies: ProgressDependencies) {
    const { runtime, observer, partitions } = dependencies;
    this.#dependencies = dependencies;
    this.#stalls = new OngoingErrors(runtime, observer, partitions);
    this.#closing = new Condition(runtime);
  }

  async run(): Promise<void> {
    this.sample();
    while (!this.#isClosed) {
      await this.#closing.wait(checkEveryMs);
      if (!this.#isClosed) this.#check();
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#closing.notify();
  }

  /** Emits nothing, so hooks may call it. */
  sample(): ProgressSample {
    const { runtime, partitions } = this.#dependencies;
    const nowMs = runtime.monotonicMs();
    return {
      nowMs,
      still: this.#isClosed ? null : this.#assignmentStill(nowMs),
      partitions: Array.from(partitions.values(), (partition) => this.#sampleOf(partition, nowMs)),
    };
  }

  /** A member that is refused by its group, or whose topics are missing, is not merely waiting. */
  #assignmentStill(nowMs: number): Still | null {
    const { errors, partitions, assignmentWait } = this.#dependencies;
    const still = assignmentWait.sample(partitions.size, nowMs);
    if (still === null) return null;
    const isCause = (place: string): boolean =>
      place === groupSource || (still.cause === 'unassigned' && locationOf(place).topic !== undefined);
    const error = errors.all.find(({ place }) => isCause(place) && errors.isLasting(place));
    return error === undefined ? still : { ...still, cause: 'error', reason: error.reason };
  }

  #check(): void {
    const { runtime, errors, partitions, fetcher, endOffsets, assignmentWait } = this.#dependencies;
    for (const name of this.#progress.keys()) if (!partitions.has(name)) this.#progress.delete(name);
    const sample = this.sample();
    const tracked = Array.from(partitions.values(), ({ topic, partition, name }) => ({
      topic,
      partition,
      progress: this.#progress.get(name)!,
    }));
    endOffsets.lookUp(tracked, (found) => {
      const partition = partitions.get(nameOf(found));
      if (partition === undefined) return;
      const { isWaitingToFetch } = fetcher.factsOf(partition, runtime.monotonicMs());
      // Its leader has responded, and no fetch will show that while the partition takes no records.
      if (
        partition.isPaused ||
        partition.fetching.isSuspended ||
        isWaitingToFetch ||
        partition.fetching.evictedForMs > 0
      )
        errors.ended(fetchSourceOf(partition));
      this.#sampleOf(partition, runtime.monotonicMs());
    });
    inBackground(runtime, assignmentWait.describe());
    this.#report(sample);
    errors.remind();
  }

  #report(sample: ProgressSample): void {
    const { errors } = this.#dependencies;
    const stalls = stallsOf(sample);
    const places = new Set(stalls.map(({ place }) => place));
    for (const { place } of this.#stalls.all) {
      if (places.has(place)) continue;
      // If an error has taken over, nothing has recovered.
      if (errors.isLasting(place) || (place === assignmentSource && sample.still?.cause === 'error'))
        this.#stalls.forget(place);
      else this.#stalls.ended(place);
    }
    for (const { place, sinceMs, reason, code } of stalls) {
      // It is repeated only once a minute, and an error is costly to create.
      if (this.#stalls.find(place)?.reason !== reason)
        this.#stalls.stalled(place, new SendonceError(reason, { code }), sinceMs);
    }
    this.#stalls.remind();
  }

  #sampleOf(partition: Partition, nowMs: number): PartitionSample {
    const { errors, fetcher } = this.#dependencies;
    const progress = this.#progress.get(partition.name) ?? new PartitionProgress(nowMs, this.#dependencies.fetchWaitMs);
    this.#progress.set(partition.name, progress);
    progress.noteFetched(partition.fetching.ends, nowMs);
    const { state, buffer, commits, handling } = partition;
    const { handledTo: position, transaction } = handling;
    const [place, fetchingPlace] = [sourceOf(partition), fetchSourceOf(partition)];
    const isWaitingForCommit = commits.holdsMessages || (commits.isInTransactions && commits.committedTo < 0);
    const facts: PartitionFacts = {
      state,
      position,
      ...progress.lagAt(position, nowMs),
      isPaused: partition.isPausedByUser,
      isHeld: partition.isPaused && !partition.isPausedByUser,
      messageError: errors.find(place)?.reason,
      fetchError: errors.find(fetchingPlace)?.reason,
      startError: errors.find(startSource)?.reason,
      isInHandler: handling.isBusy || (state === 'running' && handling.readTo > position),
      isWaitingForStore: handling.isWaitingForStore,
      transactionPhase: transaction?.phase,
      producerError: transaction?.phase === 'queued' ? undefined : transaction?.producerError(),
      isWaitingForSlot: handling.isWaitingForSlot,
      isWaitingForPredecessor: handling.worker === null,
      isWaitingForCommit: isWaitingForCommit === true && partition.hasWork,
      isWaitingToDecompress: buffer.budget.isWaitingToDecompress(buffer.account),
      dueInMs: partition.isWaiting ? partition.dueInMs : 0,
      ...fetcher.factsOf(partition, nowMs),
    };
    const still = progress.sample(facts, nowMs);
    return {
      ...facts,
      topic: partition.topic,
      partition: partition.partition,
      isOfRetryTopic: partition.triesBefore > 0,
      hasLastingError: errors.isLasting(place) || errors.isLasting(fetchingPlace),
      movedAtMs: progress.movedAtMs,
      still,
    };
  }
}
