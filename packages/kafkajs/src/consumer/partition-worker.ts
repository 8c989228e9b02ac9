import type { Consumer } from '@sendonce/consumer';
import { type PartitionFeed, type TimeSlicer, WaitTimes } from '@sendonce/consumer/internal';
import { loggedError, platformRuntime, reasonOf } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { EachBatchHandler, EachMessageHandler } from 'kafkajs-original';
import { createErrorFromCode, errors, consumerEvents as events } from '../original.ts';
import { checkRepeats, noteUnknownCommit, takeUnknownCommit, type UnknownCommit } from '../unknown-commits.ts';
import { logEnds, readCommit, type TopicSelection } from './arguments.ts';
import { type MessageBatch, readBatch } from './batch.ts';
import { type Crash, crashFor, isRebalance, retryTimeOf, toError, waitIn } from './failures.ts';
import type { GroupEvents } from './group-events.ts';
import type { Offsets, Progress } from './offsets.ts';
import type { RunParts } from './run-parts.ts';
import type { Slots } from './slots.ts';

/** Before a batch is delivered again of which nothing was resolved. In kafkajs, fetching it takes that time. */
const unresolvedPauseMs = 5;
/** Decoded messages of a larger batch outlive the young generation, which costs a fifth more memory. */
const eachMessageBytes = 256 * 1024;
const seekRetryMs = 500;
const outcomeRetryMs = 500;
const unreadableRetryMs = 10_000;
/** The adapters of `@sendonce/consumer-dedup` look for this property of a payload's `pause`. */
const pauseApartKey = Symbol.for('sendonce.pause-apart');

/** kafkajs awaits a commit after each batch. Only where a backlog is handled this fast would that take most of the time. */
const outrunsCommits = (batch: MessageBatch, tookMs: number): boolean =>
  tookMs < 20 && batch.messages.length >= 50 && batch.offsetLag() !== '0';

interface WorkerParts extends RunParts {
  readonly consumer: Consumer;
  readonly group: GroupEvents;
  readonly offsets: Offsets;
  readonly slots: Slots;
  readonly slicer: TimeSlicer;
  readonly seeks: Map<string, { readonly offset: number }>;
  readonly autoCommit: boolean;
  readonly isRunning: boolean;
  readonly mayDeliver: boolean;
  readonly hasStopped: boolean;
  resolvesOffsets: boolean;
  setPaused(selections: readonly TopicSelection[], isPaused: boolean): void;
  /** Pauses a partition independently of the application's pauses, and returns the function that ends this. */
  pauseApart(feed: PartitionFeed): () => void;
  crash(error: Crash): Promise<void>;
}

interface Doubt extends UnknownCommit {
  /** Whether the transaction was open at the last request, with no producer left to end it. */
  isAbandoned: boolean;
}

/** The progress of the batch that the application's handler is working on. */
interface Delivery {
  /** The offset after the batch's last resolved message. */
  resolved: number;
  /** The value of `resolved`, and the time, when the handler last showed activity. */
  activeAt: number;
  activeAtMs: number;
}

/**
 * Delivers one partition's messages. It keeps none: each batch is decoded from the consumer's buffer at the partition's position, and only
 * what is resolved leaves that buffer. So a pause, an error or a partly resolved batch cannot skip a message.
 */
export class PartitionWorker implements Progress {
  readonly topic: string;
  readonly partition: number;
  readonly feed: PartitionFeed;
  readonly #run: WorkerParts;
  #delivery: Delivery | null = null;
  #hasStarted = false;
  /** Retries since the position last moved. */
  #retryCount = 0;
  readonly #waitTimes = new WaitTimes();
  #seekCount = 0;
  #wasUnreadable = false;
  /** A failed handler's commit whose outcome the partition waits for (see unknown-commits.ts), or `null`. */
  #doubt: Doubt | null = null;
  /** A commit that was still open when its message was released for another delivery, or `null`. */
  #openCommit: UnknownCommit | null = null;

  constructor(run: WorkerParts, feed: PartitionFeed) {
    this.topic = feed.topic;
    this.partition = feed.partition;
    this.feed = feed;
    this.#run = run;
    Reflect.set(this.#pause, pauseApartKey, () => run.pauseApart(feed));
  }

  get resolved(): number {
    if (this.#doubt !== null) return -1;
    return this.#hasStarted && this.feed.state !== 'gone' ? (this.#delivery?.resolved ?? this.feed.position) : -1;
  }

  get isDelivering(): boolean {
    return this.#delivery !== null;
  }

  get isInBatch(): boolean {
    return this.isDelivering && !this.#run.config.eachMessage;
  }

  get isRevoked(): boolean {
    return this.feed.state === 'ending' || this.feed.state === 'gone';
  }

  /** Resolves once the partition is revoked, its handler has returned and its offset is committed. */
  async work(joinReported: Promise<void>): Promise<void> {
    const { feed } = this;
    const run = this.#run;
    await joinReported;
    const hasHandler = Boolean(run.config.eachMessage || run.config.eachBatch);
    while (!this.isRevoked) {
      this.#noteStart();
      if (this.#isStale) await this.#seek();
      else if (this.#doubt !== null) await this.#learnOutcome(this.#doubt);
      else if (hasHandler && this.#mayDeliver && feed.hasRecords) await this.#backOff(await this.#deliverInTurn());
      else await feed.changed();
    }
    this.#noteStart();
    if (!run.autoCommit) return;
    if (this.#maySeek) await this.#seek();
    if (this.#doubt !== null) await this.#dropDoubtWithoutCommit();
    this.keepStart();
    await run.offsets.finalCommit();
  }

  /** Has its start offset committed. Otherwise the next owner would start at a later log end, and miss what is sent meanwhile. */
  keepStart(): void {
    if (!this.feed.hadCommit && !this.#run.topics.get(this.topic)) this.#run.offsets.setCommitted(this, undefined);
  }

  noteActivity(): void {
    const delivery = this.#delivery;
    if (delivery === null) return;
    delivery.activeAt = delivery.resolved;
    delivery.activeAtMs = performance.now();
  }

  /** Since its running handler last resolved a message, called `heartbeat()` or committed. Resolving is noticed only here, to save a clock read per message. */
  inactiveMs(): number {
    const delivery = this.#delivery!;
    if (delivery.activeAt !== delivery.resolved) this.noteActivity();
    return performance.now() - delivery.activeAtMs;
  }

  get #isStale(): boolean {
    const { seeks } = this.#run;
    return seeks.size > 0 && seeks.has(this.feed.name);
  }

  /** During a revocation only a commit can preserve a seek. Without one, it stays pending for the next assignment. */
  get #maySeek(): boolean {
    return this.#isStale && (!this.isRevoked || (this.#run.autoCommit && this.feed.state === 'ending'));
  }

  get #mayDeliver(): boolean {
    return this.feed.state === 'running' && !this.feed.isPaused && this.#run.mayDeliver && !this.#isStale;
  }

  #noteStart(): void {
    if (this.#hasStarted || this.feed.position < 0) return;
    this.#hasStarted = true;
    this.#run.offsets.setCommitted(this, String(this.feed.position));
  }

  async #seek(): Promise<void> {
    const { feed, topic, partition } = this;
    const run = this.#run;
    const seek = run.seeks.get(feed.name)!;
    const to = logEnds.get(seek.offset);
    try {
      if (to === undefined) feed.moveTo(seek.offset);
      else await run.consumer.seek({ topic, partition, to });
    } catch {
      // Its leader is unavailable, or it was revoked. The seek stays pending.
      if (!this.isRevoked) await feed.changed(seekRetryMs);
      return;
    }
    if (run.seeks.get(feed.name) === seek) run.seeks.delete(feed.name);
    if (!this.#hasStarted) run.offsets.setCommitted(this, undefined);
    this.#hasStarted = true;
    this.#seekCount++;
    this.#doubt = null;
    this.#openCommit = null;
    this.#retryCount = 0;
    if (run.autoCommit) await run.offsets.autoCommit();
  }

  /** Asks once whether the transaction has committed. A revocation does not wait for the response. */
  async #learnOutcome(doubt: Doubt): Promise<void> {
    const { feed } = this;
    let committed: number | 'pending' | null | undefined;
    const asking = this.#run.connection.committedOffset(this, true).catch(() => null);
    void asking.then((offset) => {
      committed = offset;
      feed.wake();
    });
    while (committed === undefined && !this.isRevoked) await feed.changed();
    if (this.isRevoked) return;
    if (committed === null || (committed === 'pending' && !doubt.isAbandoned)) {
      doubt.isAbandoned = !doubt.finish() && committed === 'pending';
      return this.#backOff(outcomeRetryMs);
    }
    this.#doubt = null;
    this.#openCommit = committed === 'pending' ? doubt : null;
    if (committed !== doubt.offset) return;
    feed.moveTo(doubt.offset);
    this.#retryCount = 0;
  }

  /**
   * A last commit would overwrite the transaction's offset. But if the group has no offset at all, and the transaction is aborted, the next
   * owner would start at the log end. A repeated message is better than a lost one.
   */
  async #dropDoubtWithoutCommit(): Promise<void> {
    if (this.feed.hadCommit || this.#run.topics.get(this.topic)) return;
    if ((await this.#run.connection.committedOffset(this, false).catch(() => -1)) === -1) this.#doubt = null;
  }

  async #backOff(pauseMs: number): Promise<void> {
    const endMs = performance.now() + pauseMs;
    while (pauseMs > 0 && performance.now() < endMs && !this.isRevoked && !this.#isStale)
      await this.feed.changed(endMs - performance.now());
  }

  /** Resolves with the time until the next delivery. */
  async #deliverInTurn(): Promise<number> {
    const { feed, topic, partition } = this;
    const { config, logger, settings, slots } = this.#run;
    const maxBytes = config.eachMessage ? Math.min(settings.batchBytes, eachMessageBytes) : settings.batchBytes;
    await slots.acquire();
    try {
      if (!this.#mayDeliver || !feed.hasRecords) return 0;
      const batch = await readBatch(feed, maxBytes).catch((error: unknown) => {
        const details = { topic, partition, offset: String(feed.position), error: toError(error).message };
        if (this.#wasUnreadable)
          logger.error('Cannot read a record batch. Its partition waits; the others continue', details);
        feed.refetch();
        return null;
      });
      // The first failure may be the handler's doing: its values share the buffer's memory, and it may have overwritten one.
      const pauseMs = this.#wasUnreadable ? unreadableRetryMs : 0;
      this.#wasUnreadable = batch === null;
      if (batch === null) return pauseMs;
      return this.#mayDeliver ? await this.#deliver(batch) : 0;
    } finally {
      slots.release();
    }
  }

  async #deliver(batch: MessageBatch): Promise<number> {
    const { feed } = this;
    const run = this.#run;
    const { eachMessage, eachBatch } = run.config;
    const [start, startMs, summary] = [feed.position, Date.now(), batch.summary()];
    const delivery = { resolved: start, activeAt: start, activeAtMs: performance.now() };
    this.#delivery = delivery;
    // An earlier commit says nothing about this delivery, which may follow a seek.
    takeUnknownCommit(run.settings.groupId, this);
    const endChecks = this.#checkRepeats();
    run.emitter.emit(events.START_BATCH_PROCESS, summary);
    let failure: Error | null = null;
    try {
      if (eachMessage || batch.isEmpty()) await this.#eachMessage(eachMessage!, batch, delivery);
      else await this.#eachBatch(eachBatch!, batch, delivery);
      // Listeners commit this offset, and `eachMessage` may not have reached the batch's end.
      const lastOffset = eachMessage ? String(delivery.resolved - 1) : batch.lastOffset();
      run.emitter.emit(events.END_BATCH_PROCESS, { ...summary, lastOffset, duration: Date.now() - startMs });
    } catch (error) {
      failure = toError(error);
    }
    this.#delivery = null;
    endChecks?.();
    if (failure !== null) this.#noteDoubt(delivery);
    if (feed.state !== 'gone') feed.moveTo(delivery.resolved);
    if (delivery.resolved !== start) this.#retryCount = 0;
    const retryCount = this.#retryCount;
    const isFast = failure === null && outrunsCommits(batch, Date.now() - startMs);
    // A seek comes before the commit, which would otherwise pass a message that the handler wants again.
    if (this.#maySeek) await this.#seek();
    else if (run.autoCommit) await (isFast ? run.offsets.autoCommitInBackground() : run.offsets.autoCommit());
    run.group.reportHeartbeat();
    // A handler that seeks back or resolves nothing may run for ever without any I/O.
    if (run.slicer.isOver()) await run.slicer.next();
    if (failure !== null) return this.#failed(failure, delivery.resolved, retryCount);
    return delivery.resolved === start ? unresolvedPauseMs : 0;
  }

  /** Keeps this delivery's transactions from repeating an open commit. Returns the function that ends the checks, or `null` without any. */
  #checkRepeats(): (() => void) | null {
    const { connection, settings } = this.#run;
    const open = this.#openCommit;
    if (open === null || open.offset <= this.feed.position) return null;
    let wasRefused = false;
    return checkRepeats(settings.groupId, this, async (offset) => {
      // A handler that ignores the refusal goes on to later messages, which must not be lost.
      if (this.#openCommit === null || (wasRefused && offset > open.offset)) return false;
      const committed = await connection.committedOffset(this, true).catch(() => null);
      wasRefused = typeof committed !== 'number' || committed === open.offset;
      if (wasRefused) noteUnknownCommit(settings.groupId, this, open);
      else this.#openCommit = null;
      return wasRefused;
    });
  }

  #noteDoubt({ resolved }: Delivery): void {
    const { logger, settings } = this.#run;
    const commit = takeUnknownCommit(settings.groupId, this);
    if (commit === null || commit.offset <= resolved) return;
    this.#doubt = { ...commit, isAbandoned: false };
    const details = { topic: this.topic, partition: this.partition, offset: String(resolved) };
    logger.warn(
      'The handler’s transaction may have committed. Its partition waits until Kafka has the outcome',
      details,
    );
  }

  /** Returns the time until the retry. */
  #failed(error: Error, offset: number, retryCount: number): number {
    const { topic, partition } = this;
    const run = this.#run;
    const notYet = waitIn(error);
    if (notYet !== null) return this.#waitTimes.next(notYet, platformRuntime).sleepMs;
    if (!(error instanceof errors.KafkaJSError)) {
      const logged = loggedError(error, reasonOf(error));
      const details = { topic, partition, offset: String(offset), stack: logged.stack, error: logged };
      run.logger.error(`Error when calling ${run.config.eachMessage ? 'eachMessage' : 'eachBatch'}`, details);
    }
    // The next owner retries it.
    if (this.isRevoked) return 0;
    const retryTime = retryTimeOf(run.settings.retry, retryCount);
    this.#retryCount = retryCount + 1;
    if (isRebalance(error)) return retryTime;
    const crash = crashFor(error, run.settings.retry, retryCount, retryTime);
    if (crash !== null) void run.crash(crash);
    return retryTime;
  }

  async #eachMessage(handle: EachMessageHandler, batch: MessageBatch, delivery: Delivery): Promise<void> {
    const { topic, partition } = this;
    const { autoCommit, config, group, offsets, slicer } = this.#run;
    const commitsEarly = autoCommit && (config.autoCommitInterval ?? config.autoCommitThreshold) != null;
    const { messages } = batch;
    const [heartbeat, pause] = [this.#messageHeartbeat, this.#pause];
    // No iterator here: across an await it is an allocation per message.
    for (let index = 0; index < messages.length; index++) {
      if (!this.#mayDeliver) return;
      const message = messages[index]!;
      const offset = Number(message.offset);
      await handle({ topic, partition, message, heartbeat, pause });
      delivery.resolved = offset + 1;
      group.reportHeartbeat();
      if (commitsEarly && !this.#isStale && offsets.isDue) await offsets.autoCommit();
      if (slicer.isOver()) await slicer.next();
    }
    delivery.resolved = Number(batch.lastOffset()) + 1;
  }

  async #eachBatch(handle: EachBatchHandler, batch: MessageBatch, delivery: Delivery): Promise<void> {
    const { feed } = this;
    const run = this.#run;
    const { offsets } = run;
    const { eachBatchAutoResolve = true } = run.config;
    const lastMessage = Number(batch.messages.at(-1)!.offset);
    const end = Number(batch.lastOffset()) + 1;
    const seekCount = this.#seekCount;
    const isStale = (): boolean => this.#isStale || this.#seekCount !== seekCount;
    /** The handler has learned that it should leave the batch. */
    let sawStop = false;
    let sawRebalance = false;
    await handle({
      batch,
      resolveOffset: (given) => {
        const offset = Number(given);
        if (!Number.isSafeInteger(offset) || offset < -1) throw new TypeError(`Invalid offset ${given}`);
        run.resolvesOffsets = true;
        // The last message also resolves the transaction markers after it.
        const next = offset === lastMessage ? end : offset + 1;
        const current = this.#delivery;
        if (current === delivery) delivery.resolved = next;
        // After the handler has returned, it can only move forward.
        else if (isStale() || feed.state !== 'running') return;
        else if (current !== null) current.resolved = Math.max(current.resolved, next);
        else if (next > feed.position) feed.moveTo(next);
      },
      heartbeat: async () => {
        await this.#messageHeartbeat();
        // As in kafkajs, this ends a long batch that would hold up the group.
        if (!run.group.isRebalancing || !run.isRunning) return;
        sawRebalance = true;
        this.#abortDelivery();
      },
      pause: this.#pause,
      commitOffsetsIfNecessary: async (given) => {
        if (run.hasStopped) return;
        const commits = given?.topics?.flatMap(({ topic, partitions }) =>
          partitions.map((each) => readCommit({ ...each, topic })),
        );
        if (given || offsets.isDue) await offsets.commit(commits);
      },
      uncommittedOffsets: () => offsets.uncommitted(),
      isRunning: () => {
        sawStop ||= !run.isRunning;
        return run.isRunning;
      },
      isStale,
    });
    // Some handlers ignore the errors of `heartbeat()` and finish. Only `resolveOffset` tells them from those that leave.
    const mayHaveLeft = sawStop || run.hasStopped || (sawRebalance && run.resolvesOffsets);
    if (eachBatchAutoResolve && !mayHaveLeft) delivery.resolved = end;
  }

  /** During a rebalance the message may finish, so that it is not repeated. */
  readonly #messageHeartbeat = async (): Promise<void> => {
    const { group, slicer } = this.#run;
    this.noteActivity();
    // A handler that calls this between synchronous steps relies on it to let heartbeats leave.
    if (slicer.isOver()) await slicer.next();
    if (this.feed.state === 'gone') this.#abortDelivery();
    group.reportHeartbeat();
  };

  /** Without one, the caller has kept `heartbeat` from an earlier handler. It stays usable, as in kafkajs. */
  #abortDelivery(): void {
    if (this.#delivery !== null) throw createErrorFromCode(protocolErrorCodes.REBALANCE_IN_PROGRESS);
  }

  readonly #pause = (): (() => void) => {
    const selections = [{ topic: this.topic, partitions: [this.partition] }];
    this.#run.setPaused(selections, true);
    return () => this.#run.setPaused(selections, false);
  };
}
