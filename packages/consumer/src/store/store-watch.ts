import type { ClusterView } from '../cluster/cluster-view.ts';
import type { EffectOffset } from '../model/deduplicator.ts';
import { nameOf } from '../model/topic-partition.ts';
import type { Observer } from '../observe/observer.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Partition } from '../partition/partition.ts';
import { rewind } from '../start/from-store.ts';
import { rewindOffset } from '../start/stored-start.ts';
import { Condition } from '../time/condition.ts';
import { NamespaceWatch } from './namespace-watch.ts';

const checkEveryMs = 5_000;
const timeoutMs = 30_000;
/** A change that is this old has reached the replicas. If a row is missing later, the tables were replaced on purpose. */
const replicatedAfterMs = 3_600_000;

interface Dependencies
  extends Pick<ResolvedOptions, 'groupId' | 'runtime' | 'topics' | 'delays' | 'dedup' | 'concurrency' | 'holdKeys'> {
  readonly cluster: ClusterView;
  readonly errors: OngoingErrors;
  readonly observer: Observer;
  readonly partitions: ReadonlyMap<string, Partition>;
}

/**
 * Rewinds partitions whose effects the database of a deduplicator has lost, as in a failover to a replica that lagged. Each transaction checks
 * its own partition; the periodic check is for partitions that are idle, paused or blocked.
 */
export class StoreWatch {
  readonly #deps: Dependencies;
  /** Runs and closes with this watch. */
  readonly namespace: NamespaceWatch;
  readonly #wakeUp: Condition;
  #isClosed = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.namespace = new NamespaceWatch(deps);
    this.#wakeUp = new Condition(deps.runtime);
  }

  async run(): Promise<void> {
    await Promise.all([this.#checkPeriodically(), this.namespace.run()]);
  }

  async #checkPeriodically(): Promise<void> {
    while (this.#deps.dedup?.commitsOffsets && !this.#isClosed) {
      await this.#wakeUp.wait(checkEveryMs);
      if (this.#isClosed) return;
      // An outage is reported by the messages that wait for the database.
      void this.check([...this.#deps.partitions.values()])
        .catch(() => {})
        .then(() => this.#wakeUp.notify());
      // A database that does not respond delays neither close() nor, for long, the next check.
      await this.#wakeUp.wait(timeoutMs);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.namespace.close();
    this.#wakeUp.notify();
  }

  /** Compares the partitions with the database, and rewinds those that are ahead of it. Rejects if the database or the metadata can't be read. */
  async check(partitions: readonly Partition[]): Promise<void> {
    const { cluster, dedup, groupId, runtime } = this.#deps;
    // Copied first: a transaction that commits during the query may be missing from its result.
    const before = partitions.flatMap((partition) => {
      const { reading, concurrent } = partition.commits;
      concurrent?.count();
      if (reading === null || (reading.storedTo === 0 && concurrent === null) || partition.state !== 'running')
        return [];
      return [{ partition, reading: { ...reading }, handledTo: partition.handling.handledTo, pass: partition.pass }];
    });
    if (before.length === 0) return;
    await Promise.all(before.map(({ partition }) => partition.commits.checkpoint?.store()));
    const offsets = await dedup!.offsets!([...new Set(before.map(({ partition }) => partition.topic))]);
    const rows = Map.groupBy(offsets, nameOf);
    // The topic may have been recreated unnoticed, and its new owner taken the row. Fresh metadata then ends the partition.
    if (before.some(({ partition }) => rows.get(partition.name)?.some((row) => !isSameTopic(row, partition))))
      await cluster.refreshAfterNow();
    for (const { partition, reading, handledTo, pass } of before) {
      if (pass.isCancelled) continue;
      const stored = rows.get(partition.name)?.find((row) => isSameTopic(row, partition));
      const behind = rewindOffset(stored, reading, handledTo, groupId);
      // The offset does not show the loss of a message that ran ahead of an unfinished one.
      const lostKey = partition.commits.concurrent?.lostFrom ?? null;
      const offset = lostKey === null ? behind : Math.min(lostKey, behind ?? handledTo);
      if (offset !== null) rewind(this.#deps, partition, offset, stored);
      else forgetReplicated(partition, runtime.wallClockMs());
    }
  }
}

function forgetReplicated(partition: Partition, nowMs: number): void {
  const reading = partition.commits.reading!;
  for (const change of ['created', 'movedBack'] as const) {
    if (nowMs - (reading[change]?.atMs ?? nowMs) < replicatedAfterMs) continue;
    reading[change] = null;
    partition.commitAgain();
  }
}

function isSameTopic({ topicId }: EffectOffset, of: Partition): boolean {
  return topicId === null || of.topicId === undefined || topicId === of.topicId;
}
