import {
  fieldOf,
  type NamespacePositions,
  type Runtime,
  SendonceError,
  type ThrownCode,
  within,
} from '@sendonce/foundation';
import { offsetCommit, protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ClusterView } from '../cluster/cluster-view.ts';
import type { Coordinator } from '../group/coordinator.ts';
import { type GroupAction, groupErrorText } from '../group/group-errors.ts';
import type { Membership } from '../group/membership.ts';
import { groupByTopic, nameOf } from '../model/topic-partition.ts';
import type { TransactionRunner } from '../model/transaction-runner.ts';
import { sourceOf } from '../observe/error-sources.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { Supervisor } from '../observe/supervisor.ts';
import { encodeCommit } from './commit-metadata.ts';
import { confirmTopics } from './confirm-topics.ts';
import type { Partition } from './partition.ts';
import { storeCheckpoints } from './store-checkpoints.ts';
import { storePositions } from './store-positions.ts';
import { commitInTransaction } from './transactional-commit.ts';

// An OffsetCommit request that the network delays can arrive after a newer one, and move the group's offset back. This is accepted: the
// next commit corrects it, the worst case is redelivery, and preventing it would cost a rebalance per broken connection. With the
// `transactions` option, redelivery would duplicate output, so offsets are then committed only in transactions.

interface Dependencies {
  readonly groupId: string;
  readonly runtime: Runtime;
  readonly cluster: ClusterView;
  readonly coordinator: Coordinator;
  readonly errors: OngoingErrors;
  readonly partitions: ReadonlyMap<string, Partition>;
  readonly supervisor: Supervisor;
  /** The source of each commit's member ID and generation. The coordinator rejects a commit unless they are current. */
  readonly membership: Membership;
  readonly intervalMs: number | null;
  readonly transactions: TransactionRunner | undefined;
  readonly positions?: NamespacePositions | undefined;
}

const source = 'committing';
/** Commit errors are reported only if they last this long, so that brief ones, as in a rebalance, are not. */
const graceMs = 10_000;
/**
 * A commit without a response may still arrive, and overwrite a later offset from a handler's Kafka transaction. While it can, the current
 * offset is committed repeatedly, at intervals of at least this long.
 */
const repeatMs = 1_000;
/** The shortest pause after a failed commit. A transaction can fail without any I/O, so retrying at once could become a busy loop. */
const retryMs = 100;
/**
 * How often unchanged offsets are committed again. While no member subscribes to a topic, as during a restart, Kafka expires its offsets
 * by the age of their commits. This interval is well below the smallest possible `offsets.retention.minutes`.
 */
const renewEveryMs = 20_000;
/** The first OffsetCommit version with topic IDs (Kafka 4.2). With it, the coordinator itself rejects the offset of a deleted topic. */
const firstWithTopicIds = 10;
/** The error codes with which the coordinator rejects a commit because a rebalance has begun or ended since it was sent. */
const overtakenCodes: readonly number[] = [
  protocolErrorCodes.ILLEGAL_GENERATION,
  protocolErrorCodes.REBALANCE_IN_PROGRESS,
  protocolErrorCodes.STALE_MEMBER_EPOCH,
];
/** The error codes of a producer that will never begin another transaction. */
const stoppedCodes: readonly ThrownCode[] = ['PRODUCER_CLOSED', 'PRODUCER_FENCED'];

// See rule H2 (at least once, in order).
/**
 * Commits the offsets of finished messages to Kafka, at most once per `intervalMs` unless `commit` is called. One request is in flight at a
 * time, so that commits stay in order. With `transactions` each commit is a Kafka transaction. A `null` interval turns commits off.
 */
export class Committer {
  readonly #deps: Dependencies;
  #committing: Promise<GroupAction> | null = null;
  #lastMs = Number.NEGATIVE_INFINITY;
  #isScheduled = false;
  /**
   * The group generation in which an OffsetCommit got no response, or `null`. That request may still arrive, and the broker accepts it
   * until the generation ends.
   */
  #unacknowledgedIn: number | null = null;
  /** With `transactions`, the partitions that report an error and can handle nothing, because committing their start offset failed. */
  readonly #blocked = new WeakSet<Partition>();
  /** The length limit for commit metadata. Asking the brokers for theirs would need an ACL, so each OFFSET_METADATA_TOO_LARGE lowers this. */
  #metadataMax = Number.POSITIVE_INFINITY;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    if (deps.intervalMs !== null) void deps.supervisor.keepRunning(() => this.#renew());
  }

  /** Schedules a commit unless one is already scheduled. This is called for each message, so it must be cheap when one already is. */
  schedule(): void {
    if (!this.#isScheduled && this.#deps.intervalMs !== null) this.#commitLater(this.#deps.intervalMs);
  }

  /** Commits at once those of the partitions that need it, and resolves with what to do next, such as retry or rejoin. Never rejects. */
  async commit(partitions: readonly Partition[]): Promise<GroupAction> {
    const { errors, intervalMs, runtime, transactions } = this.#deps;
    if (intervalMs === null) return 'none';
    const nowMs = runtime.monotonicMs();
    if (partitions.some((partition) => this.#needsCommit(partition) && partition.isTopicUnconfirmed(nowMs)))
      await confirmTopics(this.#deps, partitions);
    while (this.#committing !== null) await Promise.allSettled([this.#committing]);
    const dirty = partitions.filter((partition) => this.#needsCommit(partition));
    if (dirty.length === 0) {
      if (errors.find(source) && !this.#assigned.some((each) => this.#needsCommit(each)))
        errors.ended(source, 'no assigned partition needs a commit. Uncommitted messages may be redelivered.');
      return 'none';
    }
    for (const partition of dirty) partition.commits.begin();
    this.#committing = transactions ? this.#transact(transactions, dirty) : this.#storeAndSend(dirty);
    const metadataMax = this.#metadataMax;
    let action: GroupAction;
    try {
      action = await this.#committing;
    } finally {
      this.#committing = null;
      for (const partition of dirty) partition.commits.end();
      this.#lastMs = runtime.monotonicMs();
    }
    return this.#metadataMax < metadataMax ? this.commit(partitions) : action;
  }

  /** Commits the partitions that need it before a new one's first message runs, so that a crash can be counted. Waits at most `maxMs`. */
  async commitStarts(maxMs: number): Promise<void> {
    await within(maxMs, this.commit(this.#assigned), this.#deps.runtime);
  }

  get #assigned(): Partition[] {
    return [...this.#deps.partitions.values()];
  }

  async #renew(): Promise<void> {
    const { partitions, supervisor, transactions } = this.#deps;
    for (;;) {
      await supervisor.sleep(renewEveryMs);
      if (supervisor.isClosed) return;
      // Unchanged offsets are committed again so that Kafka does not expire them. With `transactions`, a partition cannot commit while its
      // handler is busy, as with a message that keeps failing. Its renewal then stays due even in a revocation, whose last commit makes it.
      for (const { commits, handling } of partitions.values())
        commits.renewIfUnchanged(transactions !== undefined && handling.isBusy);
      this.schedule();
    }
  }

  /** Whether a partition needs a commit. That of a deleted topic needs none: the broker could accept its offset for a new topic of that name. */
  #needsCommit({ commits, topic }: Partition): boolean {
    // If handlers commit offsets in their own Kafka transactions, the consumer still sends OffsetCommit requests too. One without a
    // response may arrive late and overwrite a transaction's offset, so the current offset is committed repeatedly while that can happen.
    const mayBeMovedBack =
      this.#unacknowledgedIn !== null && commits.isInTransactions === true && commits.isCommittable;
    return (commits.isDirty || mayBeMovedBack) && !this.#deps.cluster.isMissing(topic);
  }

  #commitLater(intervalMs: number): void {
    this.#deps.supervisor.watch(this.#commitSoon(intervalMs));
  }

  async #commitSoon(intervalMs: number): Promise<void> {
    this.#isScheduled = true;
    const waitMs = this.#lastMs + intervalMs - this.#deps.runtime.monotonicMs();
    if (waitMs > 0) await this.#deps.supervisor.sleep(waitMs);
    else await new Promise<void>((resolve) => this.#deps.runtime.endOfTurn(resolve));
    this.#isScheduled = false;
    const action = await this.commit(this.#assigned);
    if (this.#isScheduled) return;
    const open = this.#assigned.filter((partition) => this.#needsCommit(partition));
    if (open.some(({ commits }) => commits.isDirty))
      this.#commitLater(Math.max(this.#deps.intervalMs ?? 0, action === 'none' ? 0 : retryMs));
    else if (open.length > 0) this.#commitLater(Math.max(intervalMs, repeatMs));
  }

  async #transact(transactions: TransactionRunner, partitions: readonly Partition[]): Promise<GroupAction> {
    const { errors, membership } = this.#deps;
    const memberOf = () => (membership.current.generation < 0 ? null : membership.identity);
    try {
      if (memberOf() !== null) await commitInTransaction(transactions, partitions, memberOf);
      if (memberOf() === null) return 'lost';
      errors.ended(source);
      for (const partition of partitions) if (this.#blocked.delete(partition)) errors.ended(sourceOf(partition));
      return 'none';
    } catch (error) {
      const isStopped = stoppedCodes.includes(fieldOf(error, 'code'));
      const blocked = partitions.filter(
        ({ commits, hasWork, isActive }) => commits.committedOffset < 0 && hasWork && isActive,
      );
      for (const partition of blocked) this.#blocked.add(partition);
      for (const each of [source, ...blocked.map(sourceOf)]) errors.failed(each, error, isStopped ? 0 : graceMs);
      return isStopped ? 'refused' : 'retry';
    }
  }

  #storeAndSend(partitions: readonly Partition[]): Promise<GroupAction> {
    for (const { commits } of partitions) commits.concurrent?.count();
    // The offsets to commit are fixed before the checkpoints write offsets to the database, so that Kafka never gets a higher offset than
    // the database. The next owner would take that for a failover that has lost transactions.
    const offsets = new Map(partitions.map((partition) => [partition.name, commitOf(partition, this.#metadataMax)]));
    if (this.#deps.positions !== undefined)
      return storePositions(this.#deps.positions, this.#deps, partitions, offsets).then((owned) =>
        owned.length === 0 ? 'none' : this.#send(owned, offsets, 'none'),
      );
    if (partitions.every(({ commits }) => commits.checkpoint === null)) return this.#send(partitions, offsets, 'none');
    return storeCheckpoints(partitions, this.#deps.runtime).then(({ stored, error }) => {
      if (error !== null) this.#deps.errors.failed(source, error, graceMs);
      // After a database error the action is 'refused', because with 'retry' a revocation would keep trying while the database is down.
      // Leaving the offsets uncommitted is safe: the next owner recognises the redelivered messages as duplicates.
      const action = error === null ? 'none' : 'refused';
      return stored.length === 0 ? action : this.#send(stored, offsets, action);
    });
  }

  async #send(
    partitions: readonly Partition[],
    offsets: Map<string, ReturnType<typeof commitOf>>,
    atBest: GroupAction,
  ): Promise<GroupAction> {
    const { coordinator, errors, groupId, membership } = this.#deps;
    const { memberId, generationId: generation, groupInstanceId } = membership.identity;
    // A commit without a generation would be accepted as a standalone consumer's once the group is empty.
    if (generation < 0) return 'lost';
    const namesById = new Map(partitions.map(({ topic, topicId }) => [topicId, topic]));
    let worst = atBest;
    try {
      const topics = groupByTopic(partitions).map(({ topic, partitions: members }) => ({
        name: topic,
        topicId: members[0]!.topicId,
        partitions: members.map(({ name }) => offsets.get(name)!.entry),
      }));
      const { version, body } = await coordinator.request(
        offsetCommit,
        { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch: generation, topics },
        { versions: { min: 2, max: namesById.has(undefined) ? firstWithTopicIds - 1 : firstWithTopicIds } },
      );
      // While the member rejoins, the group may be a generation ahead, so a rejected commit does not prove that the member was removed.
      // Only the join response shows that.
      const isRebalancing = membership.current.state !== 'stable' || membership.current.generation !== generation;
      for (const { name, topicId, partitions: members } of body.topics) {
        const topic = version < firstWithTopicIds ? name : (namesById.get(topicId) ?? '');
        for (const { partitionIndex, errorCode } of members) {
          const partitionName = nameOf({ topic, partition: partitionIndex });
          const committed = offsets.get(partitionName);
          if (committed === undefined) continue;
          // If the response lists a partition twice, only the first entry counts.
          offsets.delete(partitionName);
          const action = errorCode === protocolErrorCodes.UNKNOWN_TOPIC_ID ? 'retry' : coordinator.actionFor(errorCode);
          if (action === 'none') {
            committed.acknowledge();
            continue;
          }
          worst = action;
          // A commit that a rebalance has overtaken is not reported. `progress/stalls.ts` reports a rebalance that lasts too long.
          if (isRebalancing && overtakenCodes.includes(errorCode)) continue;
          if (errorCode === protocolErrorCodes.OFFSET_METADATA_TOO_LARGE)
            this.#noteTooLong(committed.entry.committedMetadata.length);
          const error = new SendonceError(groupErrorText(errorCode), { code: 'COMMIT', retriable: true });
          errors.failed(source, error, graceMs);
        }
      }
      if (worst === 'none') errors.ended(source);
      if (worst === 'none' && this.#unacknowledgedIn !== generation) this.#unacknowledgedIn = null;
      return worst === 'lost' && isRebalancing ? 'rejoin' : worst;
    } catch (error) {
      this.#unacknowledgedIn = generation;
      errors.failed(source, error, graceMs);
      return 'retry';
    }
  }

  #noteTooLong(length: number): void {
    // The broker has refused commit metadata of this length. If that is above the current limit, the limit is not lowered again: either
    // another partition of this request has just lowered it, or the metadata cannot be made any shorter.
    if (length > this.#metadataMax) return;
    if (this.#metadataMax === Number.POSITIVE_INFINITY) {
      const what = `The broker has refused ${length} characters of commit metadata, so commits now carry less. With concurrency or holdKeys, a partition's next owner may get finished messages again, and sendonce status may miss waiting keys. Set the brokers' offset.metadata.max.bytes to at least 4096, and restart the consumer.`;
      this.#deps.errors.happened(source, what, 'SENDONCE_METADATA_LIMIT');
    }
    this.#metadataMax = Math.floor(length * 0.75);
  }
}

/** Builds a partition's entry for an OffsetCommit request, and a function that records the commit once the coordinator has accepted it. */
function commitOf({ partition, handling, fetching, commits, topicTag, pauseMark }: Partition, metadataMax: number) {
  const { handledTo } = handling;
  const { reading, initialCount, blockage } = commits;
  const revision = handling.list?.revision;
  const heldKeys = handling.list?.heldKeys((offset) => fetching.epochs.before(offset)) ?? null;
  const crashes = commits.crashes?.toCommit() ?? null;
  const waits = handling.keyQueues ? handling.waits.all : [];
  const dueTimes = waits.map(({ message, untilMs }) => ({ offset: Number(message.offset), untilMs }));
  const metadata = encodeCommit(
    { offset: handledTo, reading, initialCount, topicTag, blockage, heldKeys, crashes, pause: pauseMark, dueTimes },
    metadataMax,
  );
  const entry = {
    partitionIndex: partition,
    committedOffset: BigInt(handledTo),
    committedLeaderEpoch: fetching.epochs.before(handledTo),
    committedMetadata: metadata,
  };
  const acknowledge = (): void => {
    commits.committedBlockage = blockage;
    commits.committedRevision = revision;
    commits.committedPause = pauseMark;
    commits.crashes?.noteCommitted(crashes);
    // A seek during the request starts a new `Reading`, whose ID this commit's metadata lacks. The partition then still needs a commit,
    // even at the same offset.
    if (commits.reading === reading) commits.committed(handledTo);
  };
  return { entry, acknowledge };
}
