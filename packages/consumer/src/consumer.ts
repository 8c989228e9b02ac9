import { checkFields } from '@sendonce/producer-core/option-reader';
import { outsideCallers, type ProtocolTransport, type Runtime, SendonceError } from '@sendonce/producer-core/transport';
import { ClusterView } from './cluster/cluster-view.ts';
import { connect } from './connect.ts';
import { missingTopicWarnings } from './failure/missing-topics.ts';
import { Fetcher } from './fetch/fetcher.ts';
import { ChoosingMember } from './group/choosing-member.ts';
import { ClassicMember } from './group/classic-member.ts';
import { ConsumerMember } from './group/consumer-member.ts';
import { Coordinator } from './group/coordinator.ts';
import type { GroupMember } from './group/group-member.ts';
import { GroupLoop } from './group-loop.ts';
import { type ConsumerHealth, type ConsumerState, healthOf } from './health.ts';
import { HandlerTrace } from './middleware/handler-trace.ts';
import { createPipeline } from './middleware/pipeline.ts';
import type { FailureAction } from './model/failure-policy.ts';
import { nameOf, type TopicPartition } from './model/topic-partition.ts';
import type { OffsetTransaction } from './model/transaction-runner.ts';
import { textOf } from './observe/error-text.ts';
import { Observer } from './observe/observer.ts';
import { OngoingErrors } from './observe/ongoing-errors.ts';
import { Supervisor } from './observe/supervisor.ts';
import { UnhandledMessages } from './observe/unhandled-messages.ts';
import { type ConsumerOptions, paddedIdWarnings, type ResolvedOptions, resolveOptions } from './options.ts';
import { AssignedPartitions } from './partition/assigned-partitions.ts';
import { Committer } from './partition/committer.ts';
import type { Partition } from './partition/partition.ts';
import type { CommittedOffset, PartitionLag } from './partition/partition-lag.ts';
import { Seeker } from './partition/seeker.ts';
import { StartFinder } from './partition/start-finder.ts';
import { committedOffsets, offsetsAt, type StartPosition } from './partition/start-offsets.ts';
import { StoreWatch } from './partition/store-watch.ts';
import { AssignmentWait } from './progress/assignment-wait.ts';
import { EndOffsets } from './progress/end-offsets.ts';
import { ProgressWatch } from './progress/progress-watch.ts';
import { Subscription } from './subscription.ts';
import { coalesced } from './time/coalesced.ts';
import { Condition } from './time/condition.ts';
import { inBackground } from './time/in-background.ts';
import { within } from './time/within.ts';
import { createWork } from './work/create-work.ts';

export interface CloseOptions {
  /**
   * The most that `close` takes. Running handlers get all but a fifth of it, or all but 2 s if that is less; the rest is for the last commit
   * and for leaving the group. With 0, handlers are not waited for, and those two steps take at most 2 s.
   * @defaultValue the consumer's `drainTimeoutMs`
   */
  readonly timeoutMs?: number | undefined;
}

/** A partition and the position to move it to. */
export interface SeekTarget extends TopicPartition {
  /** The offset of the next message, or a {@link StartPosition}. */
  readonly to: bigint | StartPosition;
}

const leaveMaxMs = 4_000;
/** How long a caller waits for a commit that is only a precaution. */
const commitMaxMs = 2_000;
/** How often `close` checks whether a handler has begun to await it. */
const callerCheckMs = 250;
/**
 * Added to `drainTimeoutMs` for the rebalance timeout: time to notice the rebalance and to commit.
 */
const rebalanceGraceMs = 30_000;

/**
 * A group member that handles the messages of its assigned partitions until it is closed. Created
 * by {@link createConsumer}.
 */
export class Consumer implements AsyncDisposable {
  readonly groupId: string;
  readonly #options: ResolvedOptions;
  readonly #runtime: Runtime;
  readonly #transport: ProtocolTransport;
  readonly #observer: Observer;
  readonly #errors: OngoingErrors;
  readonly #supervisor: Supervisor;
  readonly #trace = new HandlerTrace();
  readonly #unhandled: UnhandledMessages;
  readonly #partitions = new Map<string, Partition>();
  readonly #member: GroupMember;
  readonly #subscription: Subscription;
  readonly #seeker: Seeker;
  readonly #assigned: AssignedPartitions;
  readonly #fetcher: Fetcher;
  readonly #starts: StartFinder;
  readonly #committer: Committer;
  readonly #group: GroupLoop;
  readonly #cluster: ClusterView;
  readonly #coordinator: Coordinator;
  readonly #progress: ProgressWatch;
  readonly #storeWatch: StoreWatch;
  /** Notified after a join, when a partition changes state, and on close. */
  readonly #changes: Condition;
  #closing: Promise<void> | null = null;
  #isClosed = false;
  readonly #running: Promise<unknown>;

  /** @internal Use `createConsumer`. Without `commits`, offsets are committed by transactions alone. */
  constructor(given: ResolvedOptions, { commits = true }: { readonly commits?: boolean } = {}) {
    const partitions = this.#partitions;
    const observer = new Observer(given);
    this.#errors = new OngoingErrors(given.runtime, observer, partitions);
    const supervisor = new Supervisor(given.runtime, this.#errors, {
      wake: () => wakeAll(),
      stop: () => void this.close(),
    });
    this.#supervisor = supervisor;
    const options = { ...given, runtime: supervisor.runtime };
    const { transport, runtime, groupId, topics, drainTimeoutMs } = options;
    this.groupId = groupId;
    this.#options = options;
    this.#runtime = runtime;
    this.#transport = transport;
    this.#unhandled = new UnhandledMessages(runtime, observer);
    this.#observer = observer;
    this.#changes = new Condition(runtime);
    const cluster = new ClusterView(transport, topics, () => this.#fetcher.wake());
    const coordinator = new Coordinator(transport, groupId, runtime, options.requestTimeoutMs);
    this.#cluster = cluster;
    this.#coordinator = coordinator;
    const subscription = new Subscription(options, cluster, coordinator, observer);
    this.#subscription = subscription;
    const member = {
      groupId,
      groupInstanceId: options.groupInstanceId ?? null,
      subscription,
      serverAssignor: options.serverAssignor,
      sessionTimeoutMs: options.sessionTimeoutMs,
      rebalanceTimeoutMs: drainTimeoutMs + rebalanceGraceMs,
    };
    const members = {
      consumer: new ConsumerMember(coordinator, member, cluster, runtime),
      classic: new ClassicMember(coordinator, member, (counted) => cluster.countPartitions(counted)),
    };
    const { groupProtocol } = options;
    this.#member =
      groupProtocol === 'auto' ? new ChoosingMember(coordinator, subscription, members) : members[groupProtocol];
    // Every partition state change wakes all of them: one that missed a change could stall for
    // ever.
    const wakeAll = (): void => {
      inBackground(runtime, this.#starts.locate());
      this.#fetcher.wake();
      this.#committer.schedule();
      this.#changes.notify();
    };
    // What `resume` or `seek` sets off is the consumer's own work, not their caller's.
    const onChange = coalesced(() => outsideCallers(() => supervisor.call(wakeAll)));
    this.#fetcher = new Fetcher(options, cluster, observer, this.#errors, partitions);
    this.#starts = new StartFinder(
      transport,
      coordinator,
      cluster,
      runtime,
      observer,
      this.#errors,
      options,
      partitions,
    );
    this.#storeWatch = new StoreWatch(options, this.#starts, partitions, this.#errors);
    const pipeline = createPipeline({
      options,
      observer,
      cluster,
      subscription,
      storeWatch: this.#storeWatch,
      trace: this.#trace,
    });
    this.#committer = new Committer(
      coordinator,
      groupId,
      this.#member,
      commits ? options.commitIntervalMs : null,
      pipeline.transactionQueue,
      runtime,
      this.#errors,
      partitions,
      cluster,
    );
    const work = createWork({
      options,
      pipeline,
      observer,
      errors: this.#errors,
      unhandled: this.#unhandled,
      committer: this.#committer,
      onRoom: () => this.#fetcher.wake(),
      onInternalError: (error) => supervisor.stop(error),
    });
    this.#assigned = new AssignedPartitions(
      partitions,
      this.#committer,
      this.#fetcher.budget,
      options.delays,
      runtime,
      observer,
      this.#errors,
      (partition) => this.#trace.around(work(partition)),
      onChange,
    );
    this.#seeker = new Seeker(this.#assigned, this.#starts, async (where, to) =>
      (await offsetsAt(transport, cluster, [where], to, options.isolation)).get(nameOf(where)),
    );
    this.#group = new GroupLoop(
      this.#member,
      subscription,
      this.#assigned,
      cluster,
      runtime,
      observer,
      this.#errors,
      options,
      this.#changes,
    );
    this.#progress = new ProgressWatch({
      runtime,
      observer,
      errors: this.#errors,
      partitions,
      fetcher: this.#fetcher,
      endOffsets: new EndOffsets(transport, cluster, runtime, options.isolation === 'read_committed'),
      fetchWaitMs: options.fetchMinBytes > 1 ? options.fetchMaxWaitMs : 0,
      assignmentWait: new AssignmentWait(this.#member, coordinator),
    });
    options.hooks.started({ groupId, health: () => this.health() });
    const loops = [...this.#group.loops, () => this.#progress.run(), () => this.#storeWatch.run()];
    this.#running = Promise.all(loops.map((loop) => supervisor.keepRunning(loop)));
  }

  /** The partitions currently assigned to this consumer, excluding those being revoked. */
  get assignment(): readonly TopicPartition[] {
    const kept = this.#assigned.list.filter(({ isWorkedOn }) => isWorkedOn);
    return kept.map(({ topic, partition }) => ({ topic, partition }));
  }

  health(): ConsumerHealth {
    return healthOf({
      state: this.#state,
      stopReason: this.#supervisor.stopReason,
      topics: this.#subscription.mainTopics,
      ...this.#progress.sample(),
      errors: this.#errors.all,
      incidents: this.#errors.incidents,
      wallClockMs: this.#runtime.wallClockMs(),
    });
  }

  /**
   * Resolves once the consumer has joined its group and has a start offset for each assigned
   * partition. With `from: 'latest'`, no message produced after that is missed.
   */
  async ready(): Promise<void> {
    const isReady = (): boolean =>
      this.#state === 'ready' && [...this.#partitions.values()].every(({ state }) => state === 'running');
    while (!isReady()) {
      if (this.#closing !== null) throw closedError();
      await this.#changes.wait();
    }
    // Uncommitted, a start at the log end would be lost in a crash, and the commit's transaction
    // would collide with the caller's next one.
    const uncommitted = this.#assigned.list.filter(
      ({ commits: { committedTo, initialCount } }) =>
        committedTo < 0 && (initialCount !== null || this.#options.transactions),
    );
    if (uncommitted.length === 0) return;
    const committing = outsideCallers(() => this.#committer.commit(uncommitted));
    await within(commitMaxMs, committing, this.#runtime);
  }

  /**
   * Running handlers finish; no new ones start. Without arguments it lasts until `resume()`, and includes partitions that are assigned later.
   * The pause of listed partitions also ends when they are revoked.
   * @throws {SendonceError} `NOT_ASSIGNED` if a listed partition is not assigned to this consumer.
   */
  pause(partitions?: readonly TopicPartition[]): void {
    this.#assigned.setPaused(true, partitions);
  }

  /** Resumes these partitions, or without arguments the whole consumer. */
  resume(partitions?: readonly TopicPartition[]): void {
    this.#assigned.setPaused(false, partitions);
  }

  /**
   * Moves a partition forward or back and commits the new position. A running handler may finish,
   * but its offset is not committed. Of two seeks in a partition, the later call wins.
   * @throws {ConfigError} if `to` is invalid.
   * @throws {SendonceError} `NOT_ASSIGNED` if the partition is not assigned to this consumer.
   */
  async seek({ to, ...where }: SeekTarget): Promise<void> {
    await this.#seeker.seek(where, to);
  }

  /**
   * Fetches the group's committed offsets for all partitions of the subscribed topics, including
   * those of other members. Offsets in transactions that are still open do not count yet.
   */
  async committed(): Promise<CommittedOffset[]> {
    await this.#subscription.update();
    await this.#cluster.refresh();
    const counts = this.#cluster.partitionCounts;
    const all = this.#subscription.topics.flatMap((topic) =>
      Array.from({ length: counts.get(topic) ?? 0 }, (_, partition) => ({ topic, partition })),
    );
    const request = () =>
      committedOffsets(this.#coordinator, this.groupId, all, { isStable: false, cluster: this.#cluster });
    // It shares its connection with commits, and fails with one that times out.
    const offsets = await request().catch(request);
    return all.map((partition) => {
      const offset = offsets.get(nameOf(partition))?.offset;
      return { ...partition, committed: offset === undefined ? null : BigInt(offset) };
    });
  }

  /**
   * Like {@link committed}, plus the end offset and lag. Omits partitions whose leader returns no
   * offsets.
   */
  async lag(): Promise<PartitionLag[]> {
    const all = await this.committed();
    const request = (position: StartPosition) =>
      offsetsAt(this.#transport, this.#cluster, all, position, this.#options.isolation);
    const [earliest, ends] = await Promise.all([request('earliest'), request('latest')]);
    return all.flatMap((partition): PartitionLag[] => {
      const end = ends.get(nameOf(partition));
      const first = earliest.get(nameOf(partition));
      if (end === undefined || first === undefined) return [];
      const next = Math.max(Number(partition.committed ?? 0), first);
      return [{ ...partition, end: BigInt(end), lag: BigInt(Math.max(0, end - next)) }];
    });
  }

  /**
   * Shuts down gracefully: starts no new handlers, waits for running ones, commits their offsets,
   * leaves the group and closes the transport. Never rejects. A further call can shorten the timeout.
   * If a handler or `onFailure` awaits it, it resolves early, and the shutdown completes once that has returned.
   */
  async close(options: CloseOptions = {}): Promise<void> {
    const deadlines = this.#assigned.closeDeadlines;
    const limitMs = this.#timeoutOf(options);
    if (!Number.isNaN(limitMs)) deadlines.limitTo(limitMs);
    else if (this.#closing === null) deadlines.limitDrainTo(this.#options.drainTimeoutMs);
    if (this.#closing === null) {
      // Set first: hooks and abort listeners run during the first step, and may call close() again.
      const closed = Promise.withResolvers<void>();
      this.#closing = closed.promise;
      closed.resolve(outsideCallers(() => this.#close()));
    }
    for (let waitMs = 0; !(await within(waitMs, this.#closing, this.#runtime)); waitMs = callerCheckMs) {
      if (!this.#trace.isAwaitingCaller()) continue;
      // The handler may go on to exit the process.
      const committing = outsideCallers(() => this.#committer.commit(this.#assigned.list));
      await deadlines.drain.wait(committing, commitMaxMs);
      return;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #state(): ConsumerState {
    if (this.#isClosed) return 'closed';
    if (this.#closing !== null) return 'closing';
    // During a cooperative rebalance it keeps working on the partitions that it retains.
    return this.#member.state === 'stable' || this.#partitions.size > 0 ? 'ready' : 'joining';
  }

  /** NaN if none is given. An invalid option is only logged, since it must not prevent a shutdown. */
  #timeoutOf(options: CloseOptions): number {
    try {
      checkFields('consumer.close', options, ['timeoutMs']);
    } catch (error) {
      this.#observer.warn(`${textOf(error)} The consumer closes regardless.`, 'SENDONCE_IGNORED_OPTION');
    }
    return Math.max(0, options?.timeoutMs ?? Number.NaN);
  }

  async #close(): Promise<void> {
    const { end } = this.#assigned.closeDeadlines;
    this.#group.close();
    this.#storeWatch.close();
    this.#changes.notify();
    await this.#assigned
      .release(this.#assigned.list, Number.POSITIVE_INFINITY)
      .catch((error: unknown) => this.#supervisor.report(error));
    this.#supervisor.close();
    this.#progress.close();
    this.#group.end();
    this.#fetcher.close();
    this.#starts.close();
    this.#committer.close();
    this.#unhandled.close();
    const leaving = this.#member.leave(Math.min(leaveMaxMs, end.leftMs)).catch((error: unknown) => {
      const what = `Cannot leave the group, so this member's partitions wait until its session expires: ${textOf(error)}`;
      this.#observer.warn(what, 'SENDONCE_LEAVE_FAILED', { err: error });
    });
    await end.wait(leaving);
    await end.wait(Promise.allSettled([this.#transport.close(), this.#running]));
    this.#isClosed = true;
    this.#options.hooks.closed();
  }
}

function closedError(): SendonceError {
  return new SendonceError('The consumer is closed.', { code: 'CONSUMER_CLOSED' });
}

/**
 * Starts a consumer, which joins its group and passes each message of its assigned partitions to
 * `handle`.
 * @throws {ConfigError} for invalid options.
 * @throws {TransportError} if no broker is reachable within `waitForBrokersMs`, or authentication
 * fails. Once started, no outage stops the consumer.
 */
export function createConsumer<
  Claim = unknown,
  BatchClaim = unknown,
  Transaction extends OffsetTransaction = never,
  Value = Buffer | null,
>(options: ConsumerOptions<Claim, BatchClaim, Transaction, Value, FailureAction>): Promise<Consumer>;
/** Without `decode`. As the last signature, it keeps values as bytes in `Parameters<typeof createConsumer>`. */
export function createConsumer<Claim = unknown, BatchClaim = unknown, Transaction extends OffsetTransaction = never>(
  options: ConsumerOptions<Claim, BatchClaim, Transaction>,
): Promise<Consumer>;
export async function createConsumer<Claim, BatchClaim, Transaction extends OffsetTransaction, Value>(
  options: ConsumerOptions<Claim, BatchClaim, Transaction, Value, FailureAction>,
): Promise<Consumer> {
  const resolved = resolveOptions(options);
  const { transport, waitForBrokersMs, runtime } = resolved;
  const observer = new Observer(resolved);
  for (const warning of paddedIdWarnings(resolved)) observer.warn(warning, 'SENDONCE_PADDED_ID');
  // Otherwise every handler would inherit the caller's async context, such as a start-up span or the request that created the consumer.
  return await outsideCallers(async () => {
    await connect(transport, waitForBrokersMs, runtime, observer);
    void missingTopicWarnings(transport, resolved.onFailure).then((warnings) => {
      for (const { topic, warning } of warnings) observer.warn(warning, 'SENDONCE_MISSING_TOPIC', { topic });
    });
    return new Consumer(resolved);
  });
}
