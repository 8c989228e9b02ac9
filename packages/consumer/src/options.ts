import {
  arrayOf,
  callback,
  checkFields,
  codec,
  duration,
  type FieldReader,
  type FieldReaders,
  fail,
  limit,
  listOf,
  longestTimerMs,
  oneOf,
  optional,
  type Resolved,
  readOptions,
  runtime,
  text,
  unquoted,
  wholeNumber,
  withDefault,
  withMethods,
} from '@sendonce/producer-core/option-reader';
import type { CompressionCodec } from '@sendonce/producer-core/record-batch';
import { ConfigError, type ProtocolTransport, type Runtime } from '@sendonce/producer-core/transport';
import type { MessageDeduplicator } from './model/deduplicator.ts';
import { type DelayTopic, delayTopics } from './model/delay-topic.ts';
import { type FailurePolicy, retryForever } from './model/failure-policy.ts';
import type { BatchHandler, BatchMarks, MessageHandler } from './model/handler.ts';
import type { OffsetTransaction, TransactionRunner } from './model/transaction-runner.ts';
import type { ConsumerHooks, ConsumerLogger } from './observe/events.ts';
import type { StartPosition } from './partition/start-offsets.ts';

/** Options of `createConsumer`. Durations are milliseconds, sizes bytes. */
export interface ConsumerOptions<Claim = unknown, BatchClaim = unknown, Transaction extends OffsetTransaction = never> {
  /** The way to the cluster; the consumer connects and closes it. */
  readonly transport: ProtocolTransport;
  /** Consumers with the same name share the partitions of their topics, and go on where others of that name have committed. */
  readonly groupId: string;
  /** Topic names, as a list or a comma-separated string. */
  readonly topics: string | readonly string[];
  /** Handles one message at a time of each partition. Either this or `handleBatch`. */
  readonly handle?: MessageHandler<Claim & InTransaction<Transaction>> | undefined;
  /** Handles many messages of a partition at once. */
  readonly handleBatch?: BatchHandler<BatchClaim & BatchMarks & InTransaction<Transaction>> | undefined;
  /** The most messages that `handleBatch` gets at once. Default 500. */
  readonly maxBatchMessages?: number | undefined;
  /**
   * How many messages of a partition `handle` may work on at once. Those of one key stay in order; those without a key have none. Default 1: the
   * partition's whole order holds (rule H2).
   */
  readonly concurrency?: number | undefined;
  /**
   * The most handler calls that run at once, across all partitions. Set it below the size of a connection pool that the handler uses.
   * @defaultValue `Infinity`
   */
  readonly maxConcurrentHandlers?: number | undefined;
  /**
   * Has each business event handled once, though the log may hold it twice and messages may be read again: a deduplicator of
   * `@sendonce/consumer-dedup`. With Postgres its transaction is open while the handler runs, and `context.client` writes in it. The
   * consumer doesn't close it. Not together with `transactions`. One with `commitOffsets` stores the offset in that transaction, too, and
   * partitions go on from there; that doesn't go with `concurrency`.
   */
  readonly dedup?: MessageDeduplicator<Claim, BatchClaim> | undefined;
  /**
   * Runs the handler in a transaction of this producer, which has a `transactionalId`, or of a pool. What the handler writes with `context.tx`, and
   * how far the group got, are committed together or not at all. With `handleBatch` one transaction is enough for many messages. The consumer
   * doesn't close it. Start positions, seeks and skipped records are committed in transactions of it, too.
   */
  readonly transactions?: TransactionRunner<Transaction> | undefined;
  /** What becomes of a message whose handler threw. Default {@link retryForever}: its partition waits, and everybody hears of it (rule H3). */
  readonly onFailure?: FailurePolicy | undefined;
  /**
   * Where a group starts on a topic for which it has no committed offsets (`auto.offset.reset`). Partitions that are added later, and a topic that
   * is created after the consumer started, are read from their beginning. Default `'earliest'`.
   */
  readonly from?: StartPosition | undefined;
  /**
   * What to do when retention has removed unhandled records, or the log was truncated. `'go-on'` continues with the oldest record, or rewinds to
   * where the logs diverge; `'block'` stops the partition until `seek()`. Both are reported. Default `'go-on'`.
   */
  readonly onRemovedMessages?: 'go-on' | 'block' | undefined;
  /** Whether messages of open and aborted transactions are passed over. Default `'read_committed'`. */
  readonly isolation?: 'read_committed' | 'read_uncommitted' | undefined;
  /**
   * How the group shares its partitions. Members may change from one way to another one by one.
   *
   * - `'consumer'` (KIP-848, from Kafka 4.0 on): the broker shares them, which disturbs fewer members. Its settings take the place of
   *   `sessionTimeoutMs`. Older brokers refuse it, and `health()` says so.
   * - `'classic'` is spoken by every broker and every client.
   * - `'auto'`: the first where the broker has it, unless classic members are at work in the group; else the second.
   *
   * Default `'auto'`; with `sessionTimeoutMs` or `groupInstanceId` it is `'classic'`, since KIP-848 would change what they mean.
   */
  readonly groupProtocol?: 'auto' | 'classic' | 'consumer' | undefined;
  /**
   * Names this process for good, as its place in a StatefulSet does. Closed and started again within `sessionTimeoutMs` it has its partitions back,
   * without a rebalance unless its topics have changed. Until then nobody works on them. Each consumer of the group needs another one.
   */
  readonly groupInstanceId?: string | undefined;
  /** The group gives the partitions of a member to others when it hears nothing of it for that long. Default 45,000. */
  readonly sessionTimeoutMs?: number | undefined;
  /** How often the member says that it lives, and so how soon it hears that partitions are dealt anew. Default 3,000. */
  readonly heartbeatIntervalMs?: number | undefined;
  /** How long handlers may take to end when their partition is given up, or the consumer closes. Default 30,000 (rule H5). */
  readonly drainTimeoutMs?: number | undefined;
  /** How long `createConsumer` waits for brokers that can't be reached yet, as when a whole system starts. Default 0: it rejects at once. */
  readonly waitForBrokersMs?: number | undefined;
  /** While messages keep coming, offsets are committed that often; a message after a pause is committed at once. Default 1,000. */
  readonly commitIntervalMs?: number | undefined;
  /** What is fetched ahead of the handlers, for all partitions together. Default 67,108,864 (rule H7). */
  readonly fetchAheadBytes?: number | undefined;
  /** How often the member that deals the partitions looks whether topics have grown. Default 60,000. */
  readonly metadataMaxAgeMs?: number | undefined;
  /**
   * Decoders for compressed batches. One that isn't among them is loaded when it is first needed: gzip is there, zstd needs Node 22.15,
   * snappy the package snappy, lz4 the package lz4-napi.
   */
  readonly codecs?: readonly CompressionCodec[] | undefined;
  /** What the messages of one batch may take in memory, however small it was packed. One that takes more blocks its partition. Default 67,108,864. */
  readonly maxDecompressedBytes?: number | undefined;
  readonly hooks?: ConsumerHooks | undefined;
  /** Without one, warnings go to `process.emitWarning`. */
  readonly logger?: ConsumerLogger | undefined;
  /** Clock, timers and randomness; the platform's by default. */
  readonly runtime?: Runtime | undefined;
}

/** What the option `transactions` adds to a handler's context: nothing without it. */
export type InTransaction<Transaction> = [Transaction] extends [never] ? unknown : { readonly tx: Transaction };

/** Options with every default filled in. */
export interface ResolvedOptions extends GivenOptions {
  /** Topics of the failure policy. They are among `topics`, too. */
  readonly delays: readonly DelayTopic[];
}

interface GivenOptions
  extends Omit<
    Resolved<ConsumerOptions>,
    'dedup' | 'groupInstanceId' | 'handle' | 'handleBatch' | 'logger' | 'topics' | 'transactions'
  > {
  readonly topics: readonly string[];
  readonly dedup: MessageDeduplicator<object, object> | undefined;
  /** One of the two is there. */
  readonly handle: MessageHandler | undefined;
  readonly handleBatch: BatchHandler | undefined;
  readonly transactions: TransactionRunner | undefined;
  readonly groupInstanceId: string | undefined;
  readonly logger: ConsumerLogger | undefined;
}

const timer = (byDefault: number, minMs: number) => duration(byDefault, { minMs, maxMs: longestTimerMs });

const startPosition: FieldReader<StartPosition> = (given = 'earliest', field) => {
  const name = typeof given === 'string' ? unquoted(given).toLowerCase() : '';
  if (name === 'earliest' || name === 'latest') return name;
  // Without a time zone, the same setting would mean different times on different machines.
  const time = /^\d{4}-\d\d-\d\dt[\d:.]+(z|[+-]\d\d:\d\d)$/.test(name) ? new Date(name.toUpperCase()) : given;
  if (time instanceof Date && !Number.isNaN(time.getTime())) return time;
  return fail(field, '"earliest", "latest" or a Date (as a string, ISO 8601 with a time zone)', given);
};

function handler<T extends (...args: never[]) => unknown>(signature: string): FieldReader<T> {
  return (given, field) => {
    if (!Object.prototype.toString.call(given).endsWith('GeneratorFunction]'))
      return callback<T>(signature)(given, field);
    const problem = `${field} is a generator function, whose body would never run. Write async ${signature}`;
    throw new ConfigError(problem, [field]);
  };
}

const readHooks: FieldReader<ConsumerHooks> = (given = {}, field) => {
  checkFields(field, given, ['onEvent']);
  const hooks = given as ConsumerHooks;
  if (hooks.onEvent !== undefined) callback('that hears what happens')(hooks.onEvent, `${field}.onEvent`);
  return hooks;
};

const readers: FieldReaders<GivenOptions> = {
  transport: (given, field) => {
    if (given !== undefined)
      return withMethods<ProtocolTransport>('connect', 'close', 'metadata', 'request')(given, field);
    throw new ConfigError('transport is missing: pass createKafkaTransport(…) or a memory cluster’s transport().', [
      field,
    ]);
  },
  groupId: text,
  topics: (given, field) => [...new Set(listOf('topic names', text, { min: 1 })(given, field))],
  handle: optional(handler('(message, context) => …')),
  handleBatch: optional(handler('(messages, context) => …')),
  maxBatchMessages: wholeNumber(500, { min: 1 }),
  concurrency: wholeNumber(1, { min: 1 }),
  maxConcurrentHandlers: limit(Number.POSITIVE_INFINITY, { min: 1 }),
  dedup: optional(withMethods('process', 'processBatch')),
  transactions: (given, field) => {
    if (given === undefined || typeof (given as Partial<TransactionRunner> | null)?.transaction === 'function')
      return given as TransactionRunner | undefined;
    return fail(field, 'a producer made with a transactionalId, or a pool of them', given);
  },
  onFailure: withDefault(retryForever, callback('(failure) => verdict')),
  from: startPosition,
  onRemovedMessages: oneOf(['go-on', 'block'], 'go-on'),
  isolation: oneOf(['read_committed', 'read_uncommitted'], 'read_committed'),
  groupInstanceId: optional(text),
  groupProtocol: oneOf(['auto', 'classic', 'consumer'], 'auto'),
  sessionTimeoutMs: timer(45_000, 1),
  heartbeatIntervalMs: timer(3_000, 1),
  drainTimeoutMs: timer(30_000, 0),
  waitForBrokersMs: duration(0),
  commitIntervalMs: timer(1_000, 0),
  fetchAheadBytes: wholeNumber(67_108_864, { min: 1 }),
  metadataMaxAgeMs: timer(60_000, 1),
  codecs: (given = [], field) => arrayOf('codecs', codec)(given, field),
  maxDecompressedBytes: wholeNumber(67_108_864, { min: 1 }),
  hooks: readHooks,
  logger: optional(withMethods('info', 'warn')),
  runtime,
};

/**
 * Checks options and fills in defaults.
 * @throws {ConfigError} naming each option that is wrong, and what to write instead.
 */
export function resolveOptions<Claim, BatchClaim, Transaction extends OffsetTransaction>(
  options: ConsumerOptions<Claim, BatchClaim, Transaction>,
): ResolvedOptions {
  const resolved = readOptions<GivenOptions>('createConsumer', options, readers);
  const { handle, handleBatch, concurrency, dedup, transactions, heartbeatIntervalMs, sessionTimeoutMs } = resolved;
  if ((handle === undefined) === (handleBatch === undefined)) {
    const what =
      handle === undefined ? 'Options handle and handleBatch are missing' : 'Options handle and handleBatch conflict';
    throw new ConfigError(`${what}: write one of them.`, ['handle', 'handleBatch']);
  }
  if (handleBatch !== undefined && concurrency > 1) {
    throw new ConfigError(
      'Options handleBatch and concurrency conflict: a batch is worked on as one. Write handle, or leave out concurrency.',
      ['handleBatch', 'concurrency'],
    );
  }
  if (transactions !== undefined && concurrency > 1) {
    throw new ConfigError(
      'Options transactions and concurrency conflict: a transaction would commit the offset of its message while earlier ones are still worked on. Write handleBatch, or leave out concurrency.',
      ['transactions', 'concurrency'],
    );
  }
  if (transactions !== undefined && dedup !== undefined) {
    throw new ConfigError(
      'Options dedup and transactions conflict: Kafka would commit the offset before the database commits the effect, and a process that dies in between would lose the effect for good. Write dedup alone where the handler writes to a database, and transactions alone where it writes to Kafka.',
      ['dedup', 'transactions'],
    );
  }
  if (dedup?.commitsOffsets) {
    withMethods('offsets')(dedup, 'dedup');
    if (concurrency > 1) {
      throw new ConfigError(
        'Options dedup and concurrency conflict: with commitOffsets the database would store the offset of a message while earlier ones are still worked on. Write handleBatch, or leave out concurrency or commitOffsets.',
        ['dedup', 'concurrency'],
      );
    }
  }
  if (heartbeatIntervalMs * 2 > sessionTimeoutMs) {
    throw new ConfigError(
      `Options heartbeatIntervalMs: ${heartbeatIntervalMs} and sessionTimeoutMs: ${sessionTimeoutMs} conflict: one lost heartbeat would cost the partitions. Write a third of sessionTimeoutMs or less.`,
      ['heartbeatIntervalMs', 'sessionTimeoutMs'],
    );
  }
  const delays = delayTopics(resolved.onFailure.delays ?? [], 'onFailure.delays');
  const both = delays.find(({ topic }) => resolved.topics.includes(topic));
  if (both !== undefined) {
    throw new ConfigError(
      `Options topics and onFailure conflict: "${both.topic}" is a delay topic, which is read anyway. Leave it out of topics.`,
      ['topics', 'onFailure'],
    );
  }
  // By KIP-848 the broker sets the session's time, and the successor of a named member that died has to wait for its end.
  const reliesOnClassic = options.sessionTimeoutMs !== undefined || options.groupInstanceId !== undefined;
  const groupProtocol = options.groupProtocol === undefined && reliesOnClassic ? 'classic' : resolved.groupProtocol;
  return { ...resolved, groupProtocol, delays, topics: [...resolved.topics, ...delays.map(({ topic }) => topic)] };
}

/** An id is never trimmed, since offsets may already be committed under it. */
export function paddedIdWarnings({ groupId, groupInstanceId = '' }: ResolvedOptions): string[] {
  return Object.entries({ groupId, groupInstanceId })
    .filter(([, id]) => id !== unquoted(id))
    .map(
      ([field, id]) =>
        `${field} ${JSON.stringify(id)} has white space or quotes around it, so Kafka treats it as different from ${JSON.stringify(unquoted(id))}. Check the file it comes from for CRLF line endings.`,
    );
}
