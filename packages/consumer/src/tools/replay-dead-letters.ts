import { ConfigError, guarded, SendonceError } from '@sendonce/kafka-protocol/common';
import {
  callback,
  type FieldReaders,
  logger,
  optional,
  type Resolved,
  readOptions,
  runtime,
  text,
  withDefault,
  withMethods,
} from '@sendonce/kafka-protocol/option-reader';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { forwarded } from '@sendonce/producer-core/transport';
import { Consumer } from '../consumer.ts';
import { originOf, recordAgain, recordBack } from '../failure/dead-letter-record.ts';
import { existingTopics } from '../failure/missing-topics.ts';
import { isTooLarge } from '../failure/move.ts';
import type { Failure, FailureAction } from '../model/failure-policy.ts';
import type { GroupMetadata, MessageContext } from '../model/handler.ts';
import { type ConsumerMessage, deepCopyOf } from '../model/message.ts';
import type { MovedRecord } from '../model/moved-record.ts';
import { fieldOf } from '../model/thrown.ts';
import { nameOf } from '../model/topic-partition.ts';
import { textOf } from '../observe/error-text.ts';
import { type ConsumerOptions, resolveOptions } from '../options.ts';
import { Condition } from '../time/condition.ts';
import { readWithoutGroup } from './read-without-group.ts';
import { endOffsets, hasReached, runningHealth } from './reading-to-end.ts';

// Replayed records get new timestamps, or retention could remove them unread.

/** The part of a transactional producer that `replayDeadLetters` uses. */
export interface ReturningProducer {
  transaction(
    work: (tx: {
      send(record: MovedRecord): Promise<unknown>;
      consumed(group: GroupMetadata, messages: readonly ConsumerMessage[]): void;
    }) => Promise<void>,
  ): Promise<unknown>;
}

/** Options of `replayDeadLetters`. */
export interface ReplayDeadLettersOptions extends Pick<ConsumerOptions, 'transport' | 'logger' | 'runtime'> {
  /**
   * Replays the messages in transactions. Use the same `transactionalId` for every run. It is not
   * closed.
   */
  readonly producer: ReturningProducer;
  /** The dead-letter topic. */
  readonly topic: string;
  /**
   * Chooses the messages to replay, for example by their `parked-error-code` header. The others
   * stay in the dead-letter topic and are offered again in the next run. May be called twice for a
   * message.
   * @defaultValue all messages
   */
  readonly select?: ((message: ConsumerMessage) => boolean | Promise<boolean>) | undefined;
  /**
   * The consumer group that records the progress.
   * @defaultValue the topic's name followed by `.return`
   */
  readonly groupId?: string | undefined;
  /** Called after each transaction, with the counts so far. Its errors are ignored. */
  readonly onProgress?: ((counts: ReturnedCounts) => void) | undefined;
  /** Stops the run early. Messages that are not committed by then stay in the dead-letter topic. */
  readonly signal?: AbortSignal | undefined;
}

/** @deprecated Use {@link ReplayDeadLettersOptions}. */
export type ReturnParkedOptions = ReplayDeadLettersOptions;

/** The result of a replay. */
export interface ReturnedCounts {
  /** Messages written back to their original topics. */
  readonly returned: number;
  /** Messages left in the dead-letter topic by `select`. */
  readonly left: number;
  /** Messages left because their headers name no origin, or that topic no longer exists. */
  readonly withoutOrigin: number;
}

export type Resolution = 'replay' | 'discard';

type Given = Omit<Resolved<ReplayDeadLettersOptions>, 'groupId' | 'logger' | 'signal'> &
  Pick<ReplayDeadLettersOptions, 'groupId' | 'logger' | 'signal'>;

const readers: FieldReaders<Given> = {
  transport: withMethods('connect', 'close', 'metadata', 'request'),
  producer: (given, field) => {
    if (typeof (given as Partial<ReturningProducer> | undefined)?.transaction === 'function')
      return given as ReturningProducer;
    const advice = 'Use createProducer({ transport, transactionalId }); otherwise messages could be replayed twice.';
    throw new ConfigError(`${field} must be transactional. ${advice}`, [field]);
  },
  topic: text,
  select: withDefault(() => true, callback('(message) => boolean')),
  groupId: optional(text),
  onProgress: withDefault(() => {}, callback('(counts) => …')),
  signal: optional(withMethods('throwIfAborted', 'addEventListener')),
  logger,
  runtime,
};

const checkEveryMs = 100;
/** For transient errors that are not marked retriable, as when another run joins the group. */
const attempts = 3;
/** A run that follows a crash waits this long for the crashed member's session to expire. */
const sessionTimeoutMs = 10_000;

/**
 * Replays a dead-letter topic: writes its messages back to their original topics and partitions,
 * in order, with their keys, values and headers, plus the headers `returned-times` and
 * `sendonce-positions`. Stops at the end offsets that it found at the start; the next run continues
 * there. Writes nothing to a topic in which no message names an origin, since that is no dead-letter topic.
 *
 * Each batch is one transaction with the group's offsets, so `read_committed` consumers see each
 * message once, even after a crash. Connects and closes `transport`.
 * @throws {ConfigError} for invalid options.
 * @throws {SendonceError} `TOPIC_UNKNOWN` if the topic does not exist, or `NOT_RETURNED` if a
 * message is rejected; earlier messages have then been replayed.
 * @throws {TransactionError} with the outcome `unknown` if a commit got no response. The next run
 * resolves it and continues.
 */
export async function replayDeadLetters(options: ReplayDeadLettersOptions): Promise<ReturnedCounts> {
  return resolveDeadLetters('replay', options);
}

/** As {@link replayDeadLetters}, but `discard` writes the selected messages nowhere, and counts them as `returned`. */
export async function resolveDeadLetters(
  action: Resolution,
  options: ReplayDeadLettersOptions,
): Promise<ReturnedCounts> {
  const given = readOptions<Given>('replayDeadLetters', options, readers);
  const { transport, topic, signal } = given;
  signal?.throwIfAborted();
  try {
    await transport.connect(signal);
    const run = new Replay(action, given, await endsOf(transport, topic));
    signal?.throwIfAborted();
    const abort = (): void => run.stop(signal?.reason);
    signal?.addEventListener('abort', abort);
    return await run.end().finally(() => signal?.removeEventListener('abort', abort));
  } finally {
    await transport.close();
  }
}

/** @deprecated Use {@link replayDeadLetters}. */
export const returnParked: typeof replayDeadLetters = replayDeadLetters;

/** The current end offset of each partition. */
function endsOf(transport: ProtocolTransport, topic: string): Promise<ReadonlyMap<string, number>> {
  return endOffsets({ transport, topics: [topic], patterns: [], isolation: 'read_committed' });
}

/** One pass through the dead-letter topic. */
class Replay {
  /** The end offsets at the start of the run, by partition name. Never raised: later messages have been passed over. */
  #ends: ReadonlyMap<string, number>;
  /** A log was truncated or recreated, and may never reach its former end. */
  #mayEndSooner = false;
  readonly #action: Resolution;
  readonly #given: Given;
  readonly #wakeUp: Condition;
  readonly #stopped = Promise.withResolvers<never>();
  readonly #abort = new AbortController();
  #isDeadLetterTopic: boolean | undefined;
  /** The positions of messages that have no room for another header. */
  readonly #tooLarge = new Set<string>();
  /** Partitions run concurrently, but the producer has one transaction at a time. */
  #last: Promise<unknown> = Promise.resolve();
  #counts: ReturnedCounts = { returned: 0, left: 0, withoutOrigin: 0 };

  constructor(action: Resolution, given: Given, ends: ReadonlyMap<string, number>) {
    this.#action = action;
    this.#given = given;
    this.#ends = ends;
    this.#wakeUp = new Condition(given.runtime);
    this.#stopped.promise.catch(() => {});
  }

  /** Starts nothing more, and aborts a transaction that is not yet committing. */
  stop(reason: unknown): void {
    this.#abort.abort(reason);
    this.#stopped.reject(reason);
  }

  /**
   * Resolves at the end offsets, or rejects with the reason for `stop`. No transaction is open
   * afterwards.
   */
  async end(): Promise<ReturnedCounts> {
    const { transport, topic, groupId = `${topic}.return`, logger, runtime } = this.#given;
    const options = resolveOptions({
      transport,
      topics: [topic],
      groupId,
      sessionTimeoutMs,
      logger,
      runtime,
      hooks: {
        onEvent: ({ type }) => {
          this.#mayEndSooner ||= type === 'topic-recreated' || type === 'log-truncated';
        },
      },
      handleBatch: (messages, context) => this.#handle(messages, context),
      onFailure: (failure) => this.#decide(failure),
    });
    // The consumer's own commits could arrive later and overwrite those of the transactions.
    const consumer = new Consumer(options, { commits: false });
    try {
      while (!hasReached(this.#ends, runningHealth(consumer))) {
        const next = this.#mayEndSooner ? this.#lowerEnds() : this.#wakeUp.wait(checkEveryMs);
        await Promise.race([next, this.#stopped.promise]);
      }
      return this.#counts;
    } finally {
      await this.#last;
      await consumer.close({ timeoutMs: 0 });
    }
  }

  async #lowerEnds(): Promise<void> {
    this.#mayEndSooner = false;
    const ends = await endsOf(this.#given.transport, this.#given.topic);
    this.#ends = new Map(Array.from(this.#ends, ([name, end]) => [name, Math.min(end, ends.get(name) ?? 0)]));
  }

  async #handle(messages: readonly ConsumerMessage[], { group }: MessageContext): Promise<void> {
    const deadLetters = messages.filter((message) => message.offset < (this.#ends.get(nameOf(message)) ?? 0));
    if (deadLetters.length === 0) return;
    const replaying = this.#last.then(() => this.#replay(deadLetters, group));
    this.#last = replaying.catch(() => {});
    await replaying;
  }

  /** The consumer bisects a failed batch to isolate the failing message. */
  #decide({ message, error, attempt }: Failure): FailureAction {
    if (isTooLarge(error)) this.#tooLarge.add(positionOf(message));
    const isTransient = error instanceof SendonceError && error.retriable;
    if (isTransient || attempt < attempts) return { outcome: 'retry' };
    const what = `Cannot ${this.#action} the message at offset ${message.offset} of ${nameOf(message)}: ${textOf(error)}`;
    const advice = 'Fix the cause, or exclude the message with select or a filter.';
    const refusal = new SendonceError(`${what} ${advice}`, { code: 'NOT_RETURNED', cause: error });
    // Only a transaction's own errors have an `outcome`, and they concern no particular message.
    this.stop(fieldOf(error, 'outcome') === undefined ? refusal : error);
    return { outcome: 'retry' };
  }

  async #replay(deadLetters: readonly ConsumerMessage[], group: GroupMetadata): Promise<void> {
    if (this.#abort.signal.aborted) return;
    this.#isDeadLetterTopic ??=
      deadLetters.some(hasOrigin) || (await Promise.race([this.#findOrigin(), this.#stopped.promise]));
    const { records, counts } = await Promise.race([this.#plan(deadLetters), this.#stopped.promise]);
    // What stays is appended again, which would duplicate a topic that was named by mistake.
    if (this.#isDeadLetterTopic) await this.#write(records, deadLetters, group);
    const { returned, left, withoutOrigin } = this.#counts;
    this.#counts = {
      returned: returned + counts.returned,
      left: left + counts.left,
      withoutOrigin: withoutOrigin + counts.withoutOrigin,
    };
    guarded(() => this.#given.onProgress({ ...this.#counts }));
  }

  /** Whether any message in the topic has an origin. */
  async #findOrigin(): Promise<boolean> {
    const { transport, topic, runtime } = this.#given;
    for await (const page of readWithoutGroup({ transport, topic, runtime, signal: this.#abort.signal }))
      if (page.some(hasOrigin)) return true;
    return false;
  }

  async #write(
    records: readonly MovedRecord[],
    deadLetters: readonly ConsumerMessage[],
    group: GroupMetadata,
  ): Promise<void> {
    /** A record's own error is more specific than the transaction's. */
    let refusal: unknown = null;
    try {
      await this.#given.producer.transaction(async (tx) => {
        tx.consumed(group, deadLetters);
        const sent = Promise.all(records.map((record) => tx.send(forwarded(record))));
        sent.catch((error) => {
          refusal = error;
        });
        await Promise.race([sent, this.#stopped.promise]);
      });
    } catch (error) {
      // A retry could duplicate the records.
      if (fieldOf(error, 'outcome') === 'unknown') this.stop(error);
      throw refusal ?? error;
    }
  }

  /**
   * Each message goes to its original topic, or to the end of this one so that the group can move
   * past it.
   */
  async #plan(deadLetters: readonly ConsumerMessage[]): Promise<{ records: MovedRecord[]; counts: ReturnedCounts }> {
    const origins = deadLetters.flatMap((message) => originOf(message)?.topic ?? []);
    const topics = await existingTopics(this.#given.transport, new Set([...origins, this.#given.topic]));
    const counts = { returned: 0, left: 0, withoutOrigin: 0 };
    const records: MovedRecord[] = [];
    for (const message of deadLetters) {
      const origin = originOf(message);
      const target = origin === null ? undefined : topics.get(origin.topic);
      const isWanted = await this.#isWanted(message);
      if (isWanted && this.#action === 'discard' && this.#isDeadLetterTopic) counts.returned++;
      else if (isWanted && origin !== null && target !== undefined) {
        counts.returned++;
        records.push(recordBack(message, origin, target));
      } else {
        counts[isWanted ? 'withoutOrigin' : 'left']++;
        const { topic, partition, key, value, headers } = message;
        // One that stays must not block the others.
        if (this.#tooLarge.has(positionOf(message))) records.push({ topic, partition, key, value, headers });
        else records.push(recordAgain(message, topics.get(topic)?.topicId));
      }
    }
    return { records, counts };
  }

  async #isWanted(message: ConsumerMessage): Promise<boolean> {
    try {
      return await this.#given.select(deepCopyOf(message));
    } catch (error) {
      this.stop(error);
      throw error;
    }
  }
}

const positionOf = ({ partition, offset }: ConsumerMessage): string => `${partition}:${offset}`;
const hasOrigin = (message: ConsumerMessage): boolean => originOf(message) !== null;
