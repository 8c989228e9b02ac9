import { type ErrorCode, fieldOf, guarded } from '@sendonce/foundation';
import { checkOptions, maxBatchMessages } from '../argument-checks.ts';
import { DedupConfigError, PartitionBlockedError, StoreBehindError } from '../model/errors.ts';
import type { Isolation } from '../model/handler.ts';
import { reasonWithCodesOf } from '../model/logger.ts';
import type { ConsumedMessage, TopicPartition } from '../model/message.ts';
import { snapshotOf } from '../model/message-snapshot.ts';
import { choice, wholeNumber } from '../model/option-values.ts';
import { isCommittable, type Outcome, type Uncommittable } from '../model/outcome.ts';
import { pauseApart } from './backoff-pause.ts';
import { type GroupChecker, GroupChecks } from './group-checks.ts';
import { partitionName, StoredOffsets } from './stored-offsets.ts';

// Adapters that turn a deduplicated handler into KafkaJS's `eachMessage` or `eachBatch`.
//
// To have a message redelivered, an adapter must throw. But KafkaJS stops for good on some errors, such as a `TypeError`, and after any
// other it fetches every partition again. So the adapters wrap each failure in a retriable `PartitionBlockedError`, and first pause the
// failing partition for a growing delay, so that the other partitions can advance.
//
// @limit Deduplication: KafkaJS reports no topic ID, which the key of an event that is identified by its position otherwise has. So after a
// move to sendonce's consumer, such events take effect again if they are read again. Give every event an idempotency key.
//
// @limit Deduplication: If your own KafkaJS batch handler returns early, KafkaJS skips the rest of the batch. It does so after your
// handler, where no adapter runs. Turn `eachBatchAutoResolve` off, and resolve or commit only the offsets that you have handled.

/** The part of kafkajs's `EachMessagePayload` that is used. */
export interface EachMessagePayload<M> extends TopicPartition {
  readonly message: M;
  /** Sends a heartbeat if one is due. */
  heartbeat?(): Promise<void>;
  /** Stops fetching this partition, and returns a function that resumes it. */
  pause?(): () => void;
}

export type EachMessage<M> = (payload: EachMessagePayload<M>) => Promise<void>;

/** The part of kafkajs's `EachBatchPayload` that is used. */
export interface EachBatchPayload<M> extends Pick<EachMessagePayload<M>, 'pause'> {
  readonly batch: TopicPartition & { readonly messages: readonly M[] };
  resolveOffset(offset: string): void;
  heartbeat(): Promise<void>;
}

export type EachBatch<M> = (payload: EachBatchPayload<M>) => Promise<void>;

/** The options of the KafkaJS adapters `eachMessage` and `eachBatch`. */
export interface EachMessageOptions<M> {
  // See rule D2 (which outcomes allow an offset commit).
  /**
   * Decides what happens to an event whose outcome is `failed`, `conflict` or `in-progress`.
   *
   * Return `'throw'` to have KafkaJS deliver the event again, while its partition waits. Return `'commit'` to give it up, as after you
   * have written it to a dead-letter topic.
   *
   * It is not called after a `NotYetError`. That event's partition waits, and its handler runs again at least every minute.
   * @defaultValue a function that returns `'throw'`
   */
  onUncommittable?:
    | ((outcome: Uncommittable, message: M, at: TopicPartition) => Verdict | Promise<Verdict>)
    | undefined;
  /**
   * Rewinds a partition when the database has lost transactions, as in a failover. Pass `(position) => consumer.seek(position)`.
   *
   * Without `seek`, a loss blocks the partition with a {@link StoreBehindError} until you rewind it.
   * `onUncommittable` is never called for such a loss.
   *
   * A KafkaJS consumer notices only the loss of transactions that its own process has committed. If the process restarted around the time
   * of a failover, rewind the group yourself.
   *
   * KafkaJS cannot tell a recreated topic from the deleted one of the same name. So when you delete a topic, also delete its rows from
   * the table `sendonce_dedup_offsets`.
   * @defaultValue none
   */
  seek?: ((position: { topic: string; partition: number; offset: string }) => unknown) | undefined;
  /**
   * The consumer's group, which the adapter needs to warn of groups that share a namespace.
   *
   * Set it if you wrap the adapter in a function of your own, since there is otherwise no such check.
   * @defaultValue the KafkaJS consumer's
   */
  groupId?: string | undefined;
}

/** The failure action: `'throw'` blocks the partition and has the message redelivered; `'commit'` skips it. */
export type Verdict = 'throw' | 'commit';

/** The options of the KafkaJS adapter `eachBatch`. */
export interface EachBatchOptions<M> extends EachMessageOptions<M> {
  /**
   * Which events fail when the batch's handler throws.
   *
   * With `'batch'`, all of them fail. With `'message'`, each is then retried alone, so that only the failing ones fail.
   *
   * It also decides what waits behind an event that cannot be committed, such as a conflict: the rest of the partition with `'batch'`, or
   * only the same record key with `'message'`. The client's `consume` has no such option.
   * @defaultValue `'batch'`
   */
  readonly isolate?: Isolation | undefined;
  /**
   * How many events are claimed together, from 1 to 10,000. After each such part of a batch, its offsets are resolved and a heartbeat is
   * sent.
   * @defaultValue `500`
   */
  readonly maxMessages?: number | undefined;
}

const defaultMaxMessages = 500;
/** How long a partition is paused after a message's first failure. The pause is short, since most failures are brief database outages. */
const firstPauseMs = 1_000;
/** The pause doubles with each failure up to this limit, which lets the partition resume soon after the cause is fixed. */
const longestPauseMs = 60_000;

export interface AdapterReports extends GroupChecker {
  /** Called for each message that blocks its partition, before the error reaches KafkaJS. */
  onBlocked(blocked: {
    readonly at: TopicPartition;
    readonly message: ConsumedMessage;
    readonly outcome: Uncommittable;
    readonly error: unknown;
    /** The number of failed deliveries of this message so far. */
    readonly deliveries: number;
    readonly retryInMs: number;
  }): void;
}

export function createEachMessage<M extends ConsumedMessage>(
  process: (message: M, at: TopicPartition) => Promise<Outcome>,
  reports: AdapterReports,
  options: EachMessageOptions<M> = {},
): EachMessage<M> {
  checkOptions(options, ['onUncommittable', 'seek', 'groupId']);
  const adapter = new Adapter(async ([message], at) => [await process(message!, at)], reports, options);
  const groups = new GroupChecks(reports, options.groupId);
  return async function (this: unknown, payload) {
    groups.received(this, payload.topic);
    await adapter.handle([payload.message], payload, { payload, caller: this });
  };
}

/**
 * Builds the `eachBatch` adapter. It always finishes the batch, even if KafkaJS is stopping or a seek is pending. KafkaJS marks the whole
 * batch as done when the handler returns without an error, so returning early would lose the remaining messages.
 */
export function createEachBatch<M extends ConsumedMessage>(
  processBatch: (messages: readonly M[], batch: { isolate: Isolation; at: TopicPartition }) => Promise<Outcome[]>,
  reports: AdapterReports,
  options: EachBatchOptions<M> = {},
): EachBatch<M> {
  checkOptions(options, ['onUncommittable', 'seek', 'groupId', 'isolate', 'maxMessages']);
  const isolate = choice('isolate', options.isolate, ['batch', 'message']);
  const maxMessages = wholeNumber('maxMessages', options.maxMessages, defaultMaxMessages, 1, maxBatchMessages);
  const adapter = new Adapter((messages, at) => processBatch(messages, { isolate, at }), reports, { ...options });
  const groups = new GroupChecks(reports, options.groupId);
  return async function (this: unknown, payload) {
    const { batch } = payload;
    const { messages } = batch;
    groups.received(this, batch.topic);
    for (let from = 0; from < messages.length; from += maxMessages) {
      const part = messages.slice(from, from + maxMessages);
      await adapter.handle(part, batch, { payload, caller: this }, ({ offset }) =>
        payload.resolveOffset(String(offset)),
      );
      await payload.heartbeat();
    }
  };
}

/**
 * How often `heartbeat` is called while a handler runs. KafkaJS sends at most one heartbeat per `heartbeatInterval`, however often it is
 * called.
 */
const heartbeatEveryMs = 1_000;
/**
 * How long heartbeats are sent for one handler call. After that they stop and the group reassigns the partitions, as with the Java client's
 * `max.poll.interval.ms`.
 */
const maxProcessingMs = 300_000;

/**
 * Sends heartbeats during `work`. KafkaJS sends them only between messages, so a slow handler, or a
 * wait for another consumer's claim, would cost the consumer its partitions.
 */
async function withHeartbeats<T>({ payload }: Controls, work: () => Promise<T>): Promise<T> {
  const untilMs = performance.now() + maxProcessingMs;
  const timer = setInterval(() => {
    if (performance.now() > untilMs) clearInterval(timer);
    // A heartbeat throws during a rebalance. That error can be ignored here, because KafkaJS gets it again from its own heartbeat after the
    // message.
    else guarded(() => payload.heartbeat?.());
  }, heartbeatEveryMs);
  try {
    return await work();
  } finally {
    clearInterval(timer);
  }
}

/**
 * An adapter's error makes KafkaJS fetch all partitions again. Without this pause, the partition would throw again at once, and keep
 * interrupting the others.
 */
function pauseFor(ms: number, at: TopicPartition, { caller, payload }: Controls): void {
  const resume = pauseApart(caller, payload, at);
  // `resume` throws if the consumer has stopped meanwhile, in which case there is nothing to resume.
  if (resume !== undefined) setTimeout(() => guarded(resume), ms).unref();
}

/** Returns how long a `NotYetError` asks to wait, or `null` for any other error. Its class is in the consumer, which is no dependency. */
function dueInMsOf(error: unknown): number | null {
  const dueAtMs = fieldOf(error, 'dueAtMs');
  if (fieldOf(error, 'code') !== ('NOT_YET' satisfies ErrorCode) || typeof dueAtMs !== 'function') return null;
  const nowMs = Date.now();
  return dueAtMs.call(error, nowMs) - nowMs;
}

function isHeldBack(outcome: Outcome): boolean {
  return outcome.status === 'in-progress' && outcome.isHeldBack === true;
}

interface Controls {
  readonly payload: Pick<EachMessagePayload<unknown>, 'heartbeat' | 'pause'>;
  /** The adapter's `this`. */
  readonly caller: unknown;
}

type Process<M> = (messages: readonly M[], at: TopicPartition) => Promise<Outcome[]>;

/**
 * The logic that both adapters share. It processes messages, and at the first that must not be committed, blocks only that message's
 * partition.
 */
class Adapter<M extends ConsumedMessage> {
  readonly #stored = new StoredOffsets();
  /** For each blocked partition, the offset of the message that blocks it and the number of its failed deliveries. */
  readonly #blocks = new Map<string, { readonly offset: string; readonly deliveries: number }>();
  readonly #process: Process<M>;
  readonly #reports: AdapterReports;
  readonly #options: EachMessageOptions<M>;

  constructor(process: Process<M>, reports: AdapterReports, options: EachMessageOptions<M>) {
    if (options.seek !== undefined && typeof options.seek !== 'function') {
      throw new DedupConfigError('seek: must be a function: (position) => consumer.seek(position)', ['seek']);
    }
    this.#process = process;
    this.#reports = reports;
    this.#options = options;
  }

  /** Rejects with {@link PartitionBlockedError} at the first message that must be delivered again. */
  async handle(
    messages: readonly M[],
    { topic, topicId, partition }: TopicPartition,
    controls: Controls,
    onCommittable?: (message: M) => void,
  ): Promise<void> {
    const at = { topic, topicId, partition };
    const outcomes = await this.#submit(messages, at, controls);
    for (const [index, message] of messages.entries()) {
      if (isHeldBack(outcomes[index]!)) {
        // The message that held this one back has been skipped. Those up to the next refused one can run now.
        const next = outcomes.findIndex((each, later) => later > index && !isCommittable(each) && !isHeldBack(each));
        const again = await this.#submit(messages.slice(index, next < 0 ? undefined : next), at, controls);
        outcomes.splice(index, again.length, ...again);
      }
      const outcome = outcomes[index]!;
      if (!isCommittable(outcome)) await this.#skipOrBlock(outcome, message, at, controls);
      if (this.#blocks.size > 0) this.#blocks.delete(partitionName(at));
      onCommittable?.(message);
    }
  }

  async #submit(messages: readonly M[], at: TopicPartition, controls: Controls): Promise<Outcome[]> {
    const expectedOffset = this.#stored.expectedBefore(messages[0]!, at) ?? 0n;
    const restores = messages.map(snapshotOf);
    const outcomes = await withHeartbeats(controls, () => this.#process(messages, { ...at, expectedOffset }));
    for (const restore of restores) restore();
    this.#stored.record(messages, outcomes, at);
    return outcomes;
  }

  async #skipOrBlock(outcome: Uncommittable, message: M, at: TopicPartition, controls: Controls): Promise<void> {
    const dueInMs = dueInMsOf(outcome.error);
    if (dueInMs !== null) throw this.#wait(dueInMs, outcome.error, message, at, controls);
    const error = await this.#blockingCause(outcome, message, at);
    if (error === null) return;
    const offset = String(message.offset);
    const before = this.#blocks.get(partitionName(at));
    const deliveries = before?.offset === offset ? before.deliveries + 1 : 1;
    this.#blocks.set(partitionName(at), { offset, deliveries });
    const retryInMs = Math.min(firstPauseMs * 2 ** (deliveries - 1), longestPauseMs);
    pauseFor(retryInMs, at, controls);
    this.#reports.onBlocked({ at, message, outcome, error: error.cause, deliveries, retryInMs });
    throw new PartitionBlockedError(
      `${at.topic}-${at.partition} is blocked at offset ${offset}: ${reasonWithCodesOf(error.cause)}`,
      error,
    );
  }

  /**
   * Pauses the partition after a `NotYetError`, and returns the error that keeps KafkaJS from committing the message. That is no failure, so
   * `onUncommittable` must not give the message up. The pause outlasts a seek or rebalance, and is therefore no longer than after a failure.
   */
  #wait(dueInMs: number, cause: unknown, { offset }: M, at: TopicPartition, controls: Controls): PartitionBlockedError {
    pauseFor(Math.min(Math.max(dueInMs, firstPauseMs), longestPauseMs), at, controls);
    const what = `${at.topic}-${at.partition} waits at offset ${offset}, as its handler has asked`;
    return new PartitionBlockedError(`${what}: ${reasonWithCodesOf(cause)}`, { cause });
  }

  /** Returns the error that blocks the partition, or `null` if `onUncommittable` chose to skip the message. */
  async #blockingCause(outcome: Uncommittable, message: M, at: TopicPartition): Promise<{ cause: unknown } | null> {
    const restore = snapshotOf(message);
    try {
      if (outcome.error instanceof StoreBehindError) return { cause: await this.#rewind(outcome.error, message, at) };
      const action = await this.#options.onUncommittable?.(outcome, message, at);
      return action === 'commit' ? null : { cause: outcome.error };
    } catch (cause) {
      // The application's `onUncommittable` or `seek` threw, for example because its write to a dead-letter topic failed.
      return { cause };
    } finally {
      restore();
    }
  }

  async #rewind(error: StoreBehindError, message: M, at: TopicPartition): Promise<StoreBehindError> {
    const offset = String(this.#stored.gapBefore(message, error));
    if (this.#options.seek === undefined) return error;
    await this.#options.seek({ topic: at.topic, partition: at.partition, offset });
    this.#stored.forget(at);
    return error;
  }
}
