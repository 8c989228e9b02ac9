import type { ClusterView } from '../cluster/cluster-view.ts';
import type { Incarnation } from '../cluster/incarnations.ts';
import type { Coordinator } from '../group/coordinator.ts';
import type { EffectOffset } from '../model/deduplicator.ts';
import { sourceOf } from '../observe/error-sources.ts';
import type { Observer } from '../observe/observer.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Driver } from '../partition/driver.ts';
import { type HeldKeys, heldKeysIn, limitedTo } from '../partition/held-keys.ts';
import { KeyLanes } from '../partition/key-lanes.ts';
import type { Position } from '../partition/leader-epochs.ts';
import type { Partition } from '../partition/partition.ts';
import { type InheritedState, newReading } from '../partition/reading.ts';
import type { GroupOffset } from '../partition/start-offsets.ts';
import { ConcurrentOffsets } from './concurrent-offsets.ts';
import { isOfLaterOwner } from './stored-start.ts';

/** One round of start offset lookups. */
export interface Lookup
  extends Pick<
    ResolvedOptions,
    | 'groupId'
    | 'runtime'
    | 'transport'
    | 'isolation'
    | 'dedup'
    | 'delays'
    | 'concurrency'
    | 'holdKeys'
    | 'from'
    | 'onRemovedMessages'
  > {
  readonly cluster: ClusterView;
  readonly coordinator: Coordinator;
  readonly driver: Driver | undefined;
  readonly errors: OngoingErrors;
  readonly observer: Observer;
  readonly timeoutMs: number;
  /** How many messages a partition may have started beyond its position; `null` if crashes cannot be counted. */
  readonly inFlightMax: number | null;
  /** The commits of earlier releases and other clients that partitions started at. */
  readonly untagged: WeakMap<Partition, Position>;
  /** The recreated topics that have been reported. */
  readonly reported: WeakSet<Incarnation>;
}

/** Also resolves the partition's ongoing error, which concerned the old position. `held` says which later messages have finished. */
export function startAt(
  {
    concurrency,
    holdKeys,
    dedup,
    groupId,
    runtime,
    errors,
  }: Pick<Lookup, 'concurrency' | 'holdKeys' | 'dedup' | 'groupId' | 'runtime' | 'errors'>,
  partition: Partition,
  position: Position,
  stored: InheritedState | null = partition.commits.reading,
  held: HeldKeys | null = null,
): void {
  const { commits } = partition;
  if (dedup?.commitsOffsets) {
    const isContinued = commits.concurrent !== null && stored === commits.reading;
    if (isContinued) commits.concurrent?.count();
    commits.beginReading(newReading(position.offset, stored, runtime, partition.topicTag ?? ''));
    const isSuperseded = (row: EffectOffset): boolean => isOfLaterOwner(row, commits.reading!, groupId);
    if (concurrency === 1 && !holdKeys)
      commits.useCheckpoint(commits.checkpoint ?? dedup.createCheckpoint?.(isSuperseded) ?? null);
    else if (!isContinued) commits.useConcurrent(new ConcurrentOffsets(partition, { dedup, groupId, runtime }));
  }
  partition.startAt(position, holdKeys ? new KeyLanes(position.offset, held) : null);
  commits.crashes?.noteStart(Math.max(position.offset, (holdKeys && held?.readTo) || 0));
  errors.ended(sourceOf(partition));
}

/**
 * What the group's commit says about held keys. For a position before that commit, as after a loss, it covers no message. Its commit count still
 * applies: an owner that continued a count's series after a loss, and died before its own commit, would make that commit valid again.
 */
export function heldKeysAt({ offset }: Position, commit: GroupOffset | undefined): HeldKeys | null {
  const held = commit === undefined ? null : heldKeysIn(commit.metadata, commit.offset);
  return held !== null && offset < commit!.offset ? limitedTo(held, offset) : held;
}

/** Whether the option `from` can skip records of the topic. A retry topic's are this group's own, whenever they were written. */
export function maySkip({ delays, from }: Pick<Lookup, 'delays' | 'from'>, topic: string): boolean {
  return from !== 'earliest' && !delays.some((delay) => delay.topic === topic);
}

/** A driver's `auto.offset.reset`. All records of a partition that was added since the consumer started are new to it. */
export function resetPositionOf(
  { cluster, driver }: Pick<Lookup, 'cluster' | 'driver'>,
  { topic, partition }: Partition,
): 'earliest' | 'latest' {
  const isAdded = partition >= (cluster.firstCountOf(topic) ?? Number.POSITIVE_INFINITY);
  return isAdded || driver === undefined ? 'earliest' : driver.resetPositionOf(topic);
}

/** One request per broker and topic, so that an unresponsive broker or unauthorized topic blocks no other. */
export function byLeader({ cluster }: Pick<Lookup, 'cluster'>, partitions: readonly Partition[]): Partition[][] {
  return [...Map.groupBy(partitions, (each) => `${cluster.leaderOf(each)} ${each.topic}`).values()];
}
