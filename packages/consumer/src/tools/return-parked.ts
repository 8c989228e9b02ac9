import {
  callback,
  type FieldReaders,
  optional,
  type Resolved,
  readOptions,
  runtime,
  text,
  withDefault,
  withMethods,
} from '@sendonce/producer-core/option-reader';
import {
  ConfigError,
  type ProtocolTransport,
  protocolErrorCodes,
  SendonceError,
} from '@sendonce/producer-core/transport';
import { ClusterView } from '../cluster/cluster-view.ts';
import { Consumer } from '../consumer.ts';
import { originOf, recordAgain, recordBack, type TopicState } from '../failure/dead-letter-record.ts';
import type { Failure, Verdict } from '../model/failure-policy.ts';
import type { GroupMetadata, MessageContext } from '../model/handler.ts';
import { type ConsumerMessage, deepCopyOf } from '../model/message.ts';
import type { MovedRecord } from '../model/moved-record.ts';
import { nameOf } from '../model/topic-partition.ts';
import { textOf } from '../observe/error-text.ts';
import { type ConsumerOptions, resolveOptions } from '../options.ts';
import { offsetsAt } from '../partition/start-offsets.ts';
import { Alarm } from '../time/alarm.ts';
import { hasReached } from './reading-to-end.ts';

/** What is needed of a producer: one that was created with a `transactionalId` has it. */
export interface ReturningProducer {
  transaction(
    work: (tx: {
      send(record: MovedRecord): Promise<unknown>;
      consumed(group: GroupMetadata, messages: readonly ConsumerMessage[]): void;
    }) => Promise<void>,
  ): Promise<unknown>;
}

/** Options of `returnParked`. */
export interface ReturnParkedOptions extends Pick<ConsumerOptions, 'transport' | 'logger' | 'runtime'> {
  /** Sends the messages back, in transactions. Give it the same transactional id each time. It isn't closed. */
  readonly producer: ReturningProducer;
  /** Where `retryThenPark` put them. */
  readonly topic: string;
  /**
   * Whether a message goes back now: by its header `parked-error-code`, say. The others stay parked, and are offered again the next time.
   * May be asked twice about a message. Default: all go back.
   */
  readonly select?: ((message: ConsumerMessage) => boolean | Promise<boolean>) | undefined;
  /** Remembers how far the topic was gone through. Default: the topic's name and `.return`. */
  readonly groupId?: string | undefined;
  /** Ends it early. What is not committed by then stays parked. */
  readonly signal?: AbortSignal | undefined;
}

/** What became of the messages that were parked. */
export interface ReturnedCounts {
  /** Are back in their topics. */
  readonly returned: number;
  /** Stay parked, since `select` said so. */
  readonly left: number;
  /** Stay parked, since their headers don't say where they came from, or that topic is gone. */
  readonly withoutOrigin: number;
}

type Given = Omit<Resolved<ReturnParkedOptions>, 'groupId' | 'logger' | 'signal'> &
  Pick<ReturnParkedOptions, 'groupId' | 'logger' | 'signal'>;

const readers: FieldReaders<Given> = {
  transport: withMethods('connect', 'close', 'metadata', 'request'),
  producer: (given, field) => {
    if (typeof (given as Partial<ReturningProducer> | undefined)?.transaction === 'function')
      return given as ReturningProducer;
    const advice =
      'Write createProducer({ transport, transactionalId }): with another one, messages could be returned twice.';
    throw new ConfigError(`${field} must have transactions. ${advice}`, [field]);
  },
  topic: text,
  select: withDefault(() => true, callback('(message) => boolean')),
  groupId: optional(text),
  signal: optional(withMethods('throwIfAborted', 'addEventListener')),
  logger: optional(withMethods('info', 'warn')),
  runtime,
};

const checkEveryMs = 100;
/** For what passes by itself and doesn't say so, as when another run joins the group. */
const attempts = 3;
/** Who starts it again after a crash waits that long until the group has forgotten the one that died. */
const sessionTimeoutMs = 10_000;

/**
 * Sends parked messages back to the topics and partitions that they came from, in order, with their own keys, values and headers, and the headers
 * `returned-times` and `sendonce-positions`. Ends with the last message that was parked when it began; the next run goes on there.
 *
 * Each batch is one transaction with the group's offsets: whatever dies, a message is returned once for whoever reads committed messages.
 * Connects and closes `transport`.
 * @throws {ConfigError} for options that make no sense.
 * @throws {SendonceError} `TOPIC_UNKNOWN` when there is no such topic, `NOT_RETURNED` when a message is refused: what was parked before it is back.
 * @throws {TransactionError} with the outcome `unknown` when no answer came to a commit. The next run finds out, and goes on.
 */
export async function returnParked(options: ReturnParkedOptions): Promise<ReturnedCounts> {
  const given = readOptions<Given>('returnParked', options, readers);
  const { transport, topic, signal } = given;
  signal?.throwIfAborted();
  try {
    await transport.connect(signal);
    const run = new Redrive(given, await endsOf(transport, topic));
    const abort = (): void => run.stop(signal?.reason);
    signal?.addEventListener('abort', abort);
    try {
      signal?.throwIfAborted();
      return await run.end();
    } finally {
      signal?.removeEventListener('abort', abort);
    }
  } finally {
    await transport.close();
  }
}

/** Where each partition ends now. */
async function endsOf(transport: ProtocolTransport, topic: string): Promise<ReadonlyMap<string, number>> {
  const cluster = new ClusterView(transport, [topic]);
  await cluster.refresh();
  const fault = cluster.faultOf(topic);
  if (fault !== null) throw new SendonceError(fault, { code: 'TOPIC_UNKNOWN' });
  const count = cluster.partitionCounts.get(topic) ?? 0;
  const partitions = Array.from({ length: count }, (_, partition) => ({ topic, partition }));
  const ends = await offsetsAt(transport, cluster, partitions, 'latest', 'read_committed');
  const silent = partitions.find((partition) => !ends.has(nameOf(partition)));
  if (silent === undefined) return ends;
  throw new SendonceError(`It isn't known where ${nameOf(silent)} ends: its leader did not say. Try again.`, {
    code: 'OFFSETS_UNKNOWN',
    retriable: true,
  });
}

/** One walk through the parking topic. */
class Redrive {
  /** By partition: what was parked when it began lies before. */
  readonly #ends: ReadonlyMap<string, number>;
  readonly #given: Given;
  readonly #alarm: Alarm;
  readonly #stopped = Promise.withResolvers<never>();
  #isStopped = false;
  /** The producer has one transaction at a time, and partitions come beside each other. */
  #last: Promise<unknown> = Promise.resolve();
  #counts: ReturnedCounts = { returned: 0, left: 0, withoutOrigin: 0 };

  constructor(given: Given, ends: ReadonlyMap<string, number>) {
    this.#given = given;
    this.#ends = ends;
    this.#alarm = new Alarm(given.runtime);
    this.#stopped.promise.catch(() => {});
  }

  /** Nothing else is begun, and a transaction that isn't being committed is aborted. */
  stop(reason: unknown): void {
    this.#isStopped = true;
    this.#stopped.reject(reason);
  }

  /** Resolves when it is through, and rejects with why it was stopped; no transaction is open any more then. */
  async end(): Promise<ReturnedCounts> {
    const { transport, topic, groupId = `${topic}.return`, logger, runtime } = this.#given;
    const options = resolveOptions({
      transport,
      topics: [topic],
      groupId,
      sessionTimeoutMs,
      logger,
      runtime,
      handleBatch: (messages, context) => this.#handle(messages, context),
      onFailure: (failure) => this.#judge(failure),
    });
    // Its own commits, which come later, would turn back those of the transactions.
    const consumer = new Consumer(options, { commits: false });
    try {
      while (!hasReached(this.#ends, consumer.health()))
        await Promise.race([this.#alarm.wait(checkEveryMs), this.#stopped.promise]);
      return this.#counts;
    } finally {
      await this.#last;
      await consumer.close({ timeoutMs: 0 });
    }
  }

  async #handle(messages: readonly ConsumerMessage[], { group }: MessageContext): Promise<void> {
    const parked = messages.filter((message) => message.offset < (this.#ends.get(nameOf(message)) ?? 0));
    if (parked.length === 0) return;
    const returning = this.#last.then(() => this.#return(parked, group));
    this.#last = returning.catch(() => {});
    await returning;
  }

  /** A batch that fails is halved by the consumer until the message is found that is the reason. */
  #judge({ message, error, attempt }: Failure): Verdict {
    const isPassing = error instanceof SendonceError && error.retriable;
    if (isPassing || attempt < attempts) return { outcome: 'retry' };
    const what = `The message at offset ${message.offset} of ${nameOf(message)} can't be returned: ${textOf(error)}`;
    const advice = 'Mend that, or pass the message over with select.';
    const refusal = new SendonceError(`${what} ${advice}`, { code: 'NOT_RETURNED', cause: error });
    this.stop(outcomeOf(error) === undefined ? refusal : error);
    return { outcome: 'retry' };
  }

  async #return(parked: readonly ConsumerMessage[], group: GroupMetadata): Promise<void> {
    if (this.#isStopped) return;
    const { records, counts } = await Promise.race([this.#plan(parked), this.#stopped.promise]);
    /** What a record failed with says more of its message than the transaction's error does. */
    let refusal: unknown = null;
    try {
      await this.#given.producer.transaction(async (tx) => {
        tx.consumed(group, parked);
        const sent = Promise.all(records.map((record) => tx.send(record)));
        sent.catch((error) => {
          refusal = error;
        });
        await Promise.race([sent, this.#stopped.promise]);
      });
    } catch (error) {
      // Done again, it might be done twice.
      if (outcomeOf(error) === 'unknown') this.stop(error);
      throw refusal ?? error;
    }
    const { returned, left, withoutOrigin } = this.#counts;
    this.#counts = {
      returned: returned + counts.returned,
      left: left + counts.left,
      withoutOrigin: withoutOrigin + counts.withoutOrigin,
    };
  }

  /** What is to be written for each message: in its own topic, or here once more, so that the group can go on behind it. */
  async #plan(parked: readonly ConsumerMessage[]): Promise<{ records: MovedRecord[]; counts: ReturnedCounts }> {
    const topics = await this.#topicsOf(parked);
    const counts = { returned: 0, left: 0, withoutOrigin: 0 };
    const records: MovedRecord[] = [];
    for (const message of parked) {
      const origin = originOf(message);
      const target = origin === null ? undefined : topics.get(origin.topic);
      const isWanted = await this.#isWanted(message);
      if (isWanted && origin !== null && target !== undefined) {
        counts.returned++;
        records.push(recordBack(message, origin, target));
      } else {
        counts[isWanted ? 'withoutOrigin' : 'left']++;
        records.push(recordAgain(message, topics.get(message.topic)?.topicId));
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

  /** The parking topic and those that the messages came from. Those that are gone are missing. */
  async #topicsOf(parked: readonly ConsumerMessage[]): Promise<ReadonlyMap<string, TopicState>> {
    const topics = new Set(parked.map((message) => originOf(message)?.topic).filter((topic) => topic !== undefined));
    topics.add(this.#given.topic);
    const metadata = await this.#given.transport.metadata([...topics], { allowAutoTopicCreation: false });
    const there = metadata.topics.filter(({ errorCode }) => !goneCodes.includes(errorCode));
    return new Map(there.map(({ topic, partitions, topicId }) => [topic, { partitions: partitions.length, topicId }]));
  }
}

/** What became of a transaction: only its own errors say that, which have nothing to do with any one message. */
function outcomeOf(error: unknown): unknown {
  return (error as { readonly outcome?: unknown } | null | undefined)?.outcome;
}

/** No topic, or a name that none can have. */
const goneCodes: readonly number[] = [
  protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  protocolErrorCodes.INVALID_TOPIC_EXCEPTION,
];
