import { offsetCommit, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { type Runtime, SendonceError, type TimerHandle } from '@sendonce/producer-core/transport';
import type { ClusterView } from '../cluster/cluster-view.ts';
import type { Coordinator } from '../group/coordinator.ts';
import { type GroupAction, groupActionFor, groupErrorText } from '../group/group-errors.ts';
import type { MemberState } from '../group/group-member.ts';
import { fieldOf } from '../model/thrown.ts';
import { groupByTopic, nameOf } from '../model/topic-partition.ts';
import type { TransactionRunner } from '../model/transaction-runner.ts';
import { sourceOf } from '../observe/error-sources.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import { Condition } from '../time/condition.ts';
import { inBackground } from '../time/in-background.ts';
import { encodeMetadata } from './commit-metadata.ts';
import { confirmTopics } from './confirm-topics.ts';
import type { Partition } from './partition.ts';
import { commitInTransaction } from './transactional-commit.ts';

/** The member's identity. The coordinator accepts a commit only while it is current. */
export interface Identity {
  readonly memberId: string;
  readonly generation: number;
  readonly groupInstanceId: string | null;
  readonly state: MemberState;
}

const place = 'committing';
/** Commit errors that end sooner, as in a rebalance, are not reported. */
const graceMs = 10_000;
/** The shortest interval between commits that repeat an offset. */
const repeatMs = 1_000;
/** The shortest pause after a failed commit: a transaction can fail without any I/O. */
const retryMs = 100;
/**
 * Once no member subscribes to a topic, as during a restart, its offsets expire by the age of their commits. So unchanged offsets are committed
 * again, well within the shortest `offsets.retention.minutes`.
 */
const renewEveryMs = 20_000;
/** From this version on (Kafka 4.2), the coordinator itself refuses the offset of a deleted topic. */
const firstWithTopicIds = 10;
/** Errors of a producer that will never begin another transaction. */
const stoppedCodes: readonly unknown[] = ['PRODUCER_CLOSED', 'PRODUCER_FENCED'];

/**
 * Commits handled offsets (rule H2): at once if nothing was committed for `intervalMs`, and
 * otherwise when that has elapsed. One request is in flight at a time, so commits cannot be
 * reordered. With `transactions` every commit is a transaction. With an interval of `null` it
 * commits nothing.
 */
export class Committer {
  readonly #coordinator: Coordinator;
  readonly #groupId: string;
  readonly #identity: Identity;
  readonly #intervalMs: number | null;
  readonly #transactions: TransactionRunner | undefined;
  readonly #runtime: Runtime;
  readonly #errors: OngoingErrors;
  readonly #partitions: ReadonlyMap<string, Partition>;
  readonly #cluster: ClusterView;
  readonly #wakeUp: Condition;
  #renewal: TimerHandle | null = null;
  #committing: Promise<GroupAction> | null = null;
  #lastMs = Number.NEGATIVE_INFINITY;
  #isScheduled = false;
  /** The generation of an OffsetCommit that got no response. The broker accepts it, however late, until that generation ends. */
  #unacknowledgedIn: number | null = null;
  /** Partitions whose records wait for a commit that fails. */
  readonly #blocked = new WeakSet<Partition>();

  constructor(
    coordinator: Coordinator,
    groupId: string,
    identity: Identity,
    intervalMs: number | null,
    transactions: TransactionRunner | undefined,
    runtime: Runtime,
    errors: OngoingErrors,
    partitions: ReadonlyMap<string, Partition>,
    cluster: ClusterView,
  ) {
    this.#coordinator = coordinator;
    this.#groupId = groupId;
    this.#identity = identity;
    this.#intervalMs = intervalMs;
    this.#transactions = transactions;
    this.#runtime = runtime;
    this.#errors = errors;
    this.#partitions = partitions;
    this.#cluster = cluster;
    this.#wakeUp = new Condition(runtime);
    if (intervalMs !== null) this.#renewLater();
  }

  /** Schedules a commit. Called for each message, so it is free while one is already scheduled. */
  schedule(): void {
    if (!this.#isScheduled && this.#intervalMs !== null) this.#commitLater(this.#intervalMs);
  }

  /** Commits these partitions now, and resolves with the action for the response. Never rejects. */
  async commit(partitions: readonly Partition[]): Promise<GroupAction> {
    if (this.#intervalMs === null) return 'fine';
    const nowMs = this.#runtime.monotonicMs();
    if (partitions.some((partition) => this.#needsCommit(partition) && partition.isTopicUnconfirmed(nowMs)))
      await confirmTopics(partitions, this.#cluster, this.#runtime);
    while (this.#committing !== null) await Promise.allSettled([this.#committing]);
    const dirty = partitions.filter((partition) => this.#needsCommit(partition));
    if (dirty.length === 0) {
      if (this.#errors.find(place) && ![...this.#partitions.values()].some((each) => this.#needsCommit(each)))
        this.#errors.ended(place, 'no assigned partition needs a commit. Uncommitted messages may be redelivered.');
      return 'fine';
    }
    for (const partition of dirty) partition.commits.begin();
    this.#committing = this.#transactions ? this.#transact(this.#transactions, dirty) : this.#send(dirty);
    try {
      return await this.#committing;
    } finally {
      this.#committing = null;
      for (const partition of dirty) partition.commits.end();
      this.#lastMs = this.#runtime.monotonicMs();
    }
  }

  /** Ends the wait for the next scheduled commit. */
  close(): void {
    if (this.#renewal !== null) this.#runtime.cancel(this.#renewal);
    this.#wakeUp.notify();
  }

  #renewLater(): void {
    this.#renewal = this.#runtime.schedule(renewEveryMs, () => {
      this.#renewLater();
      // A message that keeps failing in transactions keeps its partition from committing until it is revoked.
      for (const { commits, handling } of this.#partitions.values())
        commits.renewIfUnchanged(this.#transactions !== undefined && handling.isBusy);
      this.schedule();
    });
  }

  /** A deleted topic's offset is void, and would be accepted once the topic is created again. */
  #needsCommit(partition: Partition): boolean {
    return (partition.commits.isDirty || this.#mayBeMovedBack(partition)) && !this.#cluster.isMissing(partition.topic);
  }

  #commitLater(intervalMs: number): void {
    inBackground(this.#runtime, this.#commitSoon(intervalMs));
  }

  async #commitSoon(intervalMs: number): Promise<void> {
    this.#isScheduled = true;
    const waitMs = this.#lastMs + intervalMs - this.#runtime.monotonicMs();
    if (waitMs > 0) await this.#wakeUp.wait(waitMs);
    else await new Promise<void>((resolve) => this.#runtime.endOfTurn(resolve));
    this.#isScheduled = false;
    const action = await this.commit([...this.#partitions.values()]);
    if (this.#isScheduled) return;
    const open = [...this.#partitions.values()].filter((partition) => this.#needsCommit(partition));
    if (open.some(({ commits }) => commits.isDirty))
      this.#commitLater(Math.max(this.#intervalMs ?? 0, action === 'fine' ? 0 : retryMs));
    else if (open.length > 0) this.#commitLater(Math.max(intervalMs, repeatMs));
  }

  /** Where handlers run their own transactions, plain commits cannot be avoided. What a late one may overwrite is committed repeatedly. */
  #mayBeMovedBack({ commits }: Partition): boolean {
    return this.#unacknowledgedIn !== null && commits.isInTransactions === true && commits.isCommittable;
  }

  async #transact(transactions: TransactionRunner, partitions: readonly Partition[]): Promise<GroupAction> {
    const memberOf = () => {
      const { memberId, generation, groupInstanceId } = this.#identity;
      return generation < 0 ? null : { groupId: this.#groupId, memberId, generationId: generation, groupInstanceId };
    };
    try {
      if (memberOf() !== null) await commitInTransaction(transactions, partitions, memberOf);
      if (memberOf() === null) return 'lost';
      this.#errors.ended(place);
      for (const partition of partitions) if (this.#blocked.delete(partition)) this.#errors.ended(sourceOf(partition));
      return 'fine';
    } catch (error) {
      const isStopped = stoppedCodes.includes(fieldOf(error, 'code'));
      const blocked = partitions.filter(
        ({ commits, hasWork, isWorkedOn }) => commits.committedTo < 0 && hasWork && isWorkedOn,
      );
      for (const partition of blocked) this.#blocked.add(partition);
      for (const each of [place, ...blocked.map(sourceOf)]) this.#errors.failed(each, error, isStopped ? 0 : graceMs);
      return isStopped ? 'refused' : 'again';
    }
  }

  async #send(partitions: readonly Partition[]): Promise<GroupAction> {
    const { memberId, generation, groupInstanceId } = this.#identity;
    // Without a generation it would be accepted as a standalone commit once the group is empty.
    if (generation < 0) return 'lost';
    const offsets = new Map(
      partitions.map((partition) => [
        partition.name,
        { partition, to: partition.handling.handledTo, reading: partition.commits.reading },
      ]),
    );
    const namesById = new Map(partitions.map(({ topic, topicId }) => [topicId, topic]));
    let worst: GroupAction = 'fine';
    try {
      const { version, body } = await this.#coordinator.request(
        offsetCommit,
        {
          groupId: this.#groupId,
          memberId,
          groupInstanceId,
          generationIdOrMemberEpoch: generation,
          topics: groupByTopic(partitions).map(({ topic, partitions: members }) => ({
            name: topic,
            topicId: members[0]!.topicId,
            partitions: members.map(({ partition, handling, fetching, commits, topicTag }) => ({
              partitionIndex: partition,
              committedOffset: BigInt(handling.handledTo),
              committedLeaderEpoch: fetching.epochs.before(handling.handledTo),
              committedMetadata: encodeMetadata({
                reading: commits.reading,
                initialCount: commits.initialCount,
                topicTag,
              }),
            })),
          })),
        },
        { versions: { min: 2, max: namesById.has(undefined) ? firstWithTopicIds - 1 : firstWithTopicIds } },
      );
      for (const { name, topicId, partitions: members } of body.topics) {
        const topic = version < firstWithTopicIds ? name : (namesById.get(topicId) ?? '');
        for (const { partitionIndex, errorCode } of members) {
          const partitionName = nameOf({ topic, partition: partitionIndex });
          const committed = offsets.get(partitionName);
          if (committed === undefined) continue;
          // Repeated entries for a partition are ignored.
          offsets.delete(partitionName);
          const action = errorCode === protocolErrorCodes.UNKNOWN_TOPIC_ID ? 'again' : groupActionFor(errorCode);
          if (action === 'fine') {
            // After a concurrent seek the new reading still has to be committed, even at the same
            // offset.
            if (committed.partition.commits.reading === committed.reading)
              committed.partition.commits.committed(committed.to);
            continue;
          }
          worst = action;
          if (action === 'move') this.#coordinator.forget();
          this.#errors.failed(
            place,
            new SendonceError(groupErrorText(errorCode), { code: 'COMMIT', retriable: true }),
            graceMs,
          );
        }
      }
      if (worst === 'fine') this.#errors.ended(place);
      if (worst === 'fine' && this.#unacknowledgedIn !== generation) this.#unacknowledgedIn = null;
      // During a rejoin the group may be a generation ahead. Only the join response shows whether
      // the member is still in it.
      const isRebalancing = this.#identity.state !== 'stable' || this.#identity.generation !== generation;
      return worst === 'lost' && isRebalancing ? 'rejoin' : worst;
    } catch (error) {
      this.#unacknowledgedIn = generation;
      this.#errors.failed(place, error, graceMs);
      return 'again';
    }
  }
}
