import { checkIsolation, checkOptions, maxBatchMessages } from '../call-checks.ts';
import { DedupConfigError, PartitionBlockedError, StoreBehindError } from '../model/errors.ts';
import type { Isolation } from '../model/handler.ts';
import { reasonOf } from '../model/logger.ts';
import type { ConsumedMessage, TopicPartition } from '../model/message.ts';
import { snapshotOf } from '../model/message-snapshot.ts';
import { wholeNumber } from '../model/option-values.ts';
import { isCommittable, type Outcome, type Uncommittable } from '../model/outcome.ts';
import { type Block, BlockedPartitions } from './blocked-partitions.ts';
import { StoredOffsets } from './stored-offsets.ts';

/** The part of kafkajs's `EachMessagePayload` that is used. */
export interface EachMessagePayload<M> extends TopicPartition {
  readonly message: M;
  /** Lets the group hear of this consumer, when it is time for that. */
  heartbeat?(): Promise<void>;
  /** Stops fetching this partition, and returns what resumes it. */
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

export interface EachMessageOptions<M> {
  /**
   * Asked about a message that was not processed: it failed, it has no key, its key is in progress elsewhere, or its key belongs to another
   * payload (a conflict). `'throw'`, the default, blocks its partition, and lets kafkajs deliver it again; `'commit'` goes past it for good, as
   * after writing it to a dead-letter topic (rule D2: what the caller decided).
   */
  onUncommittable?:
    | ((outcome: Uncommittable, message: M, at: TopicPartition) => Verdict | Promise<Verdict>)
    | undefined;
  /**
   * With `commitOffsets`: rewinds a partition when the database has lost transactions, as in a failover. Write
   * `(position) => consumer.seek(position)`. Default: the partition is blocked with {@link StoreBehindError} until the application seeks back.
   * `onUncommittable` is not asked in either case.
   */
  seek?: ((position: { topic: string; partition: number; offset: string }) => unknown) | undefined;
}

export type Verdict = 'throw' | 'commit';

export interface EachBatchOptions<M> extends EachMessageOptions<M> {
  /** `'batch'` by default. */
  readonly isolate?: Isolation | undefined;
  /** Messages claimed together, 1 to 10,000. kafkajs is told of the progress, and sends a heartbeat, after each such part. 500 by default. */
  readonly maxMessages?: number | undefined;
}

const defaultMaxMessages = 500;

/** Told of each message that blocks its partition, before kafkajs is. */
export type OnBlocked = (
  blocked: Block & {
    readonly at: TopicPartition;
    readonly message: ConsumedMessage;
    readonly outcome: Uncommittable;
    readonly error: unknown;
  },
) => void;

export function createEachMessage<M extends ConsumedMessage>(
  process: (message: M, at: TopicPartition) => Promise<Outcome>,
  onBlocked: OnBlocked,
  options: EachMessageOptions<M> = {},
): EachMessage<M> {
  checkOptions(options, ['onUncommittable', 'seek']);
  const settler = new Settler(onBlocked, options);
  return async (payload) => {
    const { topic, topicId, partition, message } = payload;
    const at = { topic, topicId, partition };
    const expectedOffset = settler.stored.expectedBefore(message, at);
    const restore = snapshotOf(message);
    const outcome = await withHeartbeats(payload, () => process(message, { ...at, expectedOffset }));
    restore();
    settler.stored.record([message], [outcome], at);
    await settler.settle(outcome, message, at, payload);
  };
}

/**
 * A batch is worked off to its end, also when kafkajs is stopping or a seek is pending: kafkajs marks a batch as done when
 * its handler returns early without an error, and what had not been processed would be lost.
 */
export function createEachBatch<M extends ConsumedMessage>(
  processBatch: (messages: readonly M[], batch: { isolate: Isolation; at: TopicPartition }) => Promise<Outcome[]>,
  onBlocked: OnBlocked,
  given: EachBatchOptions<M> = {},
): EachBatch<M> {
  checkOptions(given, ['onUncommittable', 'seek', 'isolate', 'maxMessages']);
  const { isolate = 'batch', maxMessages: most, ...options } = given;
  checkIsolation(isolate);
  const maxMessages = wholeNumber('maxMessages', most, defaultMaxMessages, 1, maxBatchMessages);
  const settler = new Settler(onBlocked, options);
  return async (payload) => {
    const { topic, topicId, partition, messages } = payload.batch;
    const at = { topic, topicId, partition };
    for (let from = 0; from < messages.length; from += maxMessages) {
      const part = messages.slice(from, from + maxMessages);
      const expectedOffset = settler.stored.expectedBefore(part[0]!, at);
      const restores = part.map(snapshotOf);
      const outcomes = await withHeartbeats(payload, () =>
        processBatch(part, { isolate, at: { ...at, expectedOffset } }),
      );
      for (const restore of restores) restore();
      settler.stored.record(part, outcomes, at);
      for (const [index, outcome] of outcomes.entries()) {
        const message = part[index]!;
        await settler.settle(outcome, message, at, payload);
        payload.resolveOffset(String(message.offset));
      }
      await payload.heartbeat();
    }
  };
}

/** kafkajs passes on no more of them than its `heartbeatInterval` asks for. */
const heartbeatEveryMs = 1_000;
/** As Java's `max.poll.interval.ms`: a handler that is still not back is taken for lost, and the group gives its partitions to others. */
const patienceMs = 300_000;

/**
 * Lets the group hear of this consumer while it works. kafkajs does that between messages only, so that one which waits for a key that
 * another consumer holds, or for a slow handler, would cost the consumer all its partitions.
 */
async function withHeartbeats<T>(
  payload: Pick<EachMessagePayload<unknown>, 'heartbeat'>,
  work: () => Promise<T>,
): Promise<T> {
  const untilMs = performance.now() + patienceMs;
  const timer = setInterval(() => {
    if (performance.now() > untilMs) clearInterval(timer);
    // A rebalance is told by an error. kafkajs asks by itself after the message, and hears of it again.
    else payload.heartbeat?.().catch(() => undefined);
  }, heartbeatEveryMs);
  try {
    return await work();
  } finally {
    clearInterval(timer);
  }
}

/** Lets a message pass, or blocks its partition and no other. */
class Settler<M extends ConsumedMessage> {
  readonly stored = new StoredOffsets();
  readonly #blocked = new BlockedPartitions();
  readonly #onBlocked: OnBlocked;
  readonly #options: EachMessageOptions<M>;

  constructor(onBlocked: OnBlocked, options: EachMessageOptions<M>) {
    if (options.seek !== undefined && typeof options.seek !== 'function') {
      throw new DedupConfigError('seek: must be a function: (position) => consumer.seek(position)', ['seek']);
    }
    this.#onBlocked = onBlocked;
    this.#options = options;
  }

  /** Rejects with {@link PartitionBlockedError} for a message that must be delivered again. */
  async settle(
    outcome: Outcome,
    message: M,
    at: TopicPartition,
    partition: Pick<EachMessagePayload<M>, 'pause'>,
  ): Promise<void> {
    const error = isCommittable(outcome) ? null : await this.#objection(outcome, message, at);
    if (error === null) {
      this.#blocked.passed(at);
      return;
    }
    const offset = String(message.offset);
    const block = this.#blocked.block(at, offset);
    // An error makes kafkajs fetch anew from all partitions; without the pause this one would stop the others again at once.
    const resume = partition.pause?.();
    if (resume !== undefined) setTimeout(resume, block.retryInMs).unref();
    this.#onBlocked({ ...block, at, message, outcome: outcome as Uncommittable, error: error.cause });
    throw new PartitionBlockedError(
      `${at.topic}-${at.partition} stands still at offset ${offset}: ${reasonOf(error.cause)}`,
      error,
    );
  }

  /** Why the message may not be passed, or `null` when the caller has decided that it may. */
  async #objection(outcome: Uncommittable, message: M, at: TopicPartition): Promise<{ cause: unknown } | null> {
    const restore = snapshotOf(message);
    try {
      if (outcome.error instanceof StoreBehindError) return { cause: await this.#rewind(outcome.error, message, at) };
      const verdict = await this.#options.onUncommittable?.(outcome, message, at);
      return verdict === 'commit' ? null : { cause: outcome.error };
    } catch (cause) {
      // The message could not be put aside, say.
      return { cause };
    } finally {
      restore();
    }
  }

  async #rewind(error: StoreBehindError, message: M, at: TopicPartition): Promise<StoreBehindError> {
    const offset = String(this.stored.gapBefore(message, error));
    if (this.#options.seek === undefined) return error;
    await this.#options.seek({ topic: at.topic, partition: at.partition, offset });
    this.stored.forget(at);
    return error;
  }
}
