import { ConfigError, isTopicName, type Runtime } from '@sendonce/foundation';
import {
  arrayOf,
  codec,
  type FieldReader,
  fail,
  flag,
  isPlainObject,
  limit,
  numberFromText,
  oneOf,
  optional,
  type Resolved,
  readOptions,
  runtime as readRuntime,
  text,
  wholeNumber,
  withDefault,
} from '@sendonce/foundation/option-reader';
import type { CompressionCodec } from '@sendonce/kafka-protocol/record-batch';
import { type Configs, int32Max } from './config-definition.ts';
import type { DelayRange } from './delay-line.ts';
import { type DelayOption, delay } from './delay-option.ts';
import type { Profile } from './profile.ts';
import { lastUsableEpoch } from './profile.ts';
import { findTopicConfigError, unlimitedDefaults } from './topic-configs.ts';

/** Options of a topic in the in-memory cluster. */
export interface TopicOptions {
  /**
   * Number of partitions.
   * @defaultValue `1`
   */
  readonly partitions?: number | undefined;
  /**
   * Replicas per partition, including the leader.
   * @defaultValue `3`, or the number of brokers if that is lower
   */
  readonly replicationFactor?: number | undefined;
  /**
   * In-sync replicas required for `acks: 'all'` (`min.insync.replicas`).
   * @defaultValue `1`
   */
  readonly minInsyncReplicas?: number | undefined;
  /**
   * Segment size (`segment.bytes`). Rolling a segment also snapshots the producer state.
   * @defaultValue 16 MiB, or a quarter of `retentionBytes` if that is lower
   */
  readonly segmentBytes?: number | undefined;
  /**
   * Old segments are deleted as long as at least this many bytes remain (`retention.bytes`).
   * @defaultValue the cluster's `retentionBytes`
   */
  readonly retentionBytes?: number | undefined;
  /**
   * Segments whose newest record is older than this are deleted (`retention.ms`). Checked when a segment rolls,
   * and every five minutes.
   * @defaultValue `Infinity`
   */
  readonly retentionMs?: number | undefined;
  /**
   * Whether records carry the producer's timestamp or the broker's (`message.timestamp.type`).
   * @defaultValue `'CreateTime'`
   */
  readonly timestampType?: 'CreateTime' | 'LogAppendTime' | undefined;
  /**
   * Maximum batch size (`max.message.bytes`).
   * @defaultValue the cluster's `maxMessageBytes`
   */
  readonly maxMessageBytes?: number | undefined;
  /**
   * Offset of each partition's first record.
   * @defaultValue `0`
   */
  readonly firstOffset?: number | undefined;
  /**
   * Any topic configs of Kafka 4.1, by name.
   *
   * Their values are validated as Kafka does. Those for retention, compaction, a segment's size and age, `max.message.bytes`,
   * `min.insync.replicas`, `unclean.leader.election.enable` and `message.timestamp.*` take effect. The others, such as
   * `compression.*` and `flush.*`, are only stored.
   *
   * A compacted topic keeps the latest record of each record key at its offset, and rejects records without a record key. As in
   * Kafka, closed segments are compacted once they are dirty enough, which the broker checks whenever a segment closes, and
   * every 15 seconds. Compaction stops at the first open transaction, and follows Kafka's rules for tombstones and markers. A
   * partition's `compact()` compacts at once, and includes the active segment.
   * @defaultValue none
   * @example
   * ```ts
   * import { createMemoryCluster } from 'sendonce/transport-memory';
   *
   * const cluster = createMemoryCluster();
   * cluster.createTopic('balances', { configs: { 'cleanup.policy': 'compact' } });
   * // Send some records, and then:
   * cluster.partition('balances', 0).compact(); // or POST /topics/balances/0/compact
   * ```
   */
  readonly configs?: Readonly<Record<string, string | number | boolean>> | undefined;
}

/**
 * Options of `createMemoryCluster`. A delay is a number of milliseconds, or a range `{ minMs, maxMs }` from which it is drawn
 * each time.
 */
export interface MemoryClusterOptions {
  /**
   * Number of brokers. Their IDs start at 1.
   * @defaultValue `1`
   */
  readonly brokers?: number | undefined;
  /**
   * The topics to create at start-up, by name.
   *
   * They keep their records for ever, as do topics from `createTopic()`, `--topic` or auto-creation. A topic that a Kafka client
   * creates has Kafka's seven days of retention instead.
   *
   * As on Kafka 4, every topic refuses a timestamp that is over an hour ahead, unless it sets `message.timestamp.after.max.ms`.
   * Under fake timers or a simulated runtime, the real time is accepted too.
   * @defaultValue none
   */
  readonly topics?: Readonly<Record<string, TopicOptions>> | undefined;
  /**
   * The clock, timers and random source. With a simulated runtime, a run is fully determined by its seed.
   * @defaultValue the platform runtime
   */
  readonly runtime?: Runtime | undefined;
  /**
   * Seeds the cluster's random source, for use with a runtime that is not deterministic.
   * @defaultValue none (the runtime's random source is used)
   */
  readonly seed?: number | undefined;
  /**
   * The broker that the cluster imitates.
   *
   * `'kafka-4'` matches Kafka 3.9 and 4.1. `'tutorial'`, for teaching, follows the textbook rules for producers, as brokers
   * before Kafka 2.5 did. `'redpanda'` adopts one rule of Redpanda's: it does not check the sequence number of a transaction's
   * first batch.
   * @defaultValue `'kafka-4'`
   */
  readonly profile?: Profile | undefined;
  /**
   * Whether Produce requests identify topics by ID, as in Kafka 4.1 and later.
   *
   * A request in flight to a topic that was deleted and recreated then fails with UNKNOWN_TOPIC_ID, instead of writing to the
   * new topic.
   * @defaultValue `true` with the profile `'kafka-4'`, and otherwise `false`
   */
  readonly topicIds?: boolean | undefined;
  /**
   * Idle time after which a partition expires a producer's state (`producer.id.expiration.ms`).
   * @defaultValue `86400000` (1 day)
   */
  readonly producerIdExpirationMs?: number | undefined;
  /**
   * Interval between checks for expired producer IDs (`producer.id.expiration.check.interval.ms`).
   * @defaultValue `600000` (10 minutes)
   */
  readonly producerIdExpirationCheckMs?: number | undefined;
  /**
   * Number of producer IDs that the controller allocates to a broker at a time.
   * @defaultValue `1000`
   */
  readonly producerIdBlockSize?: number | undefined;
  /**
   * The first producer ID to allocate.
   * @defaultValue `0`
   */
  readonly firstProducerId?: number | undefined;
  /**
   * The initial epoch of a new transactional ID. Each transaction or restart uses one epoch; after 32,766 the
   * transactional ID gets a new producer ID with epoch 0.
   * @defaultValue `0`
   */
  readonly firstProducerEpoch?: number | undefined;
  /**
   * How long a broker waits for a producer ID block, returning COORDINATOR_LOAD_IN_PROGRESS meanwhile.
   * @defaultValue `0`
   */
  readonly producerIdBlockDelayMs?: DelayOption | undefined;
  /**
   * The transaction protocol version advertised to clients (the `transaction.version` feature): 2 as in Kafka 4.0, or 1
   * as in older brokers. `cluster.setTransactionVersion()` changes it at run time.
   * @defaultValue `2`
   */
  readonly transactionVersion?: 1 | 2 | undefined;
  /**
   * The longest transaction timeout that a producer may request (`transaction.max.timeout.ms`).
   * @defaultValue `900000` (15 minutes)
   */
  readonly transactionMaxTimeoutMs?: number | undefined;
  /**
   * Interval at which coordinators abort timed-out transactions
   * (`transaction.abort.timed.out.transaction.cleanup.interval.ms`).
   * @defaultValue `10000`
   */
  readonly transactionTimeoutCheckMs?: number | undefined;
  /**
   * Idle time after which a transactional ID expires (`transactional.id.expiration.ms`).
   * @defaultValue `604800000` (7 days)
   */
  readonly transactionalIdExpirationMs?: number | undefined;
  /**
   * Maximum batch size (`message.max.bytes`).
   * @defaultValue `1048588`, as in Kafka
   */
  readonly maxMessageBytes?: number | undefined;
  /**
   * Bytes that each partition retains at least (`log.retention.bytes`). Older segments are deleted, which frees their
   * memory. Topics can override it.
   * @defaultValue `Infinity`
   */
  readonly retentionBytes?: number | undefined;
  /**
   * Whether a Metadata request creates a missing topic (`auto.create.topics.enable`).
   *
   * The topic gets the default options. As with the Kafka transport, the client must ask for it too:
   * `cluster.transport({ allowAutoTopicCreation: true })`.
   * @defaultValue `false`
   */
  readonly autoCreateTopics?: boolean | undefined;
  /**
   * The network's latency in each direction.
   *
   * Like the other delays, it is a number of milliseconds, or a range `{ minMs, maxMs }` from which it is drawn each time. With
   * 0, the response arrives in the event loop's next turn.
   * @defaultValue `0`
   */
  readonly latencyMs?: DelayOption | undefined;
  /**
   * Time a follower takes to replicate new records. With 0, replication completes before the leader responds.
   * @defaultValue `0`
   */
  readonly replicationDelayMs?: DelayOption | undefined;
  /**
   * Time until a broker learns of a leader change.
   * @defaultValue `0`
   */
  readonly metadataDelayMs?: DelayOption | undefined;
  /**
   * Time until the controller detects a killed broker and elects new leaders.
   * @defaultValue `0`
   */
  readonly electionDelayMs?: number | undefined;
  /**
   * Time until the controller fences a paused broker (`broker.session.timeout.ms`).
   * @defaultValue `9000`
   */
  readonly sessionTimeoutMs?: number | undefined;
  /**
   * The shortest session timeout that a member of a classic group may request (`group.min.session.timeout.ms`).
   * @defaultValue `6000`, as in Kafka
   */
  readonly groupMinSessionTimeoutMs?: number | undefined;
  /**
   * The longest session timeout that a member of a classic group may request (`group.max.session.timeout.ms`).
   * @defaultValue `1800000`, as in Kafka
   */
  readonly groupMaxSessionTimeoutMs?: number | undefined;
  /**
   * How long committed offsets are kept for a topic to which no member subscribes (`offsets.retention.minutes`).
   * @defaultValue `604800000`
   */
  readonly offsetsRetentionMs?: number | undefined;
  /**
   * The rack of each broker, starting with broker 1 (`broker.rack`). A leader sends a consumer that names its rack to an
   * in-sync follower there (KIP-392).
   * @defaultValue `[]`
   */
  readonly racks?: readonly string[] | undefined;
  /**
   * Bytes per second that each client ID may fetch from each broker before it is throttled (`consumer_byte_rate`).
   * @defaultValue `Infinity`
   */
  readonly consumerByteRate?: number | undefined;
  /**
   * Fetch sessions that each broker keeps (`max.incremental.fetch.session.cache.slots`). With 0 it grants none.
   * @defaultValue `1000`
   */
  readonly fetchSessionSlots?: number | undefined;
  /**
   * Codecs for compressed batches. For a deterministic run, pass the result of `loadAvailableCodecs()`: lazy loading
   * takes real time.
   * @defaultValue each codec is loaded on first use
   */
  readonly codecs?: readonly CompressionCodec[] | undefined;
}

export interface Topic {
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly firstOffset: number;
  /** The configs that are set on the topic. */
  readonly configs: Configs;
  /** Replacements for Kafka's defaults. */
  readonly defaults: Configs;
}

type DelayName = 'producerIdBlockDelayMs' | 'latencyMs' | 'replicationDelayMs' | 'metadataDelayMs';

export interface ClusterSettings extends Resolved<Omit<MemoryClusterOptions, 'topics' | 'seed' | DelayName>> {
  readonly topics: ReadonlyMap<string, Topic>;
  readonly seed: number | undefined;
  readonly producerIdBlockDelay: DelayRange;
  readonly latency: DelayRange;
  readonly replicationDelay: DelayRange;
  readonly metadataDelay: DelayRange;
}

const dayMs = 24 * 60 * 60 * 1000;
const brokersMax = 100;
export const partitionsMax = 100_000;
/** Cluster-wide partition limit for topics created by clients. */
export const partitionsForClientsMax = 10_000;

/** The topic options that are shorthands for a config. */
const configOfOption = {
  minInsyncReplicas: 'min.insync.replicas',
  segmentBytes: 'segment.bytes',
  retentionBytes: 'retention.bytes',
  retentionMs: 'retention.ms',
  timestampType: 'message.timestamp.type',
  maxMessageBytes: 'max.message.bytes',
} as const;

export function readClusterOptions(given: unknown): ClusterSettings {
  const { topics, runtime, seed, producerIdBlockDelayMs, latencyMs, replicationDelayMs, metadataDelayMs, ...rest } =
    readOptions('createMemoryCluster', given, {
      brokers: wholeNumber(1, { min: 1, max: brokersMax }),
      topics: record,
      runtime: readRuntime,
      seed: optional(wholeNumber(0)),
      profile: oneOf(['tutorial', 'kafka-4', 'redpanda'], 'kafka-4'),
      topicIds: optional(flag),
      producerIdExpirationMs: wholeNumber(dayMs, { min: 1 }),
      producerIdExpirationCheckMs: wholeNumber(600_000, { min: 1 }),
      producerIdBlockSize: wholeNumber(1000, { min: 1, max: int32Max }),
      firstProducerId: wholeNumber(0),
      firstProducerEpoch: wholeNumber(0, { max: lastUsableEpoch }),
      producerIdBlockDelayMs: delay(0),
      transactionVersion: readTransactionVersion,
      transactionMaxTimeoutMs: wholeNumber(900_000, { min: 1 }),
      transactionTimeoutCheckMs: wholeNumber(10_000, { min: 1 }),
      transactionalIdExpirationMs: wholeNumber(7 * dayMs, { min: 1 }),
      maxMessageBytes: wholeNumber(1_048_588, { min: 1, max: int32Max }),
      retentionBytes: limit(Number.POSITIVE_INFINITY),
      autoCreateTopics: withDefault(false, flag),
      latencyMs: delay(0),
      replicationDelayMs: delay(0),
      metadataDelayMs: delay(0),
      electionDelayMs: wholeNumber(0),
      sessionTimeoutMs: wholeNumber(9_000),
      groupMinSessionTimeoutMs: wholeNumber(6_000, { max: int32Max }),
      groupMaxSessionTimeoutMs: wholeNumber(1_800_000, { max: int32Max }),
      offsetsRetentionMs: wholeNumber(7 * dayMs, { min: 1 }),
      racks: readRacks,
      consumerByteRate: limit(Number.POSITIVE_INFINITY, { min: 1 }),
      fetchSessionSlots: wholeNumber(1000),
      codecs: readCodecs,
    });
  const settings = {
    ...rest,
    topicIds: rest.topicIds ?? rest.profile === 'kafka-4',
    runtime: seed === undefined ? runtime : withSeed(runtime, seed),
    seed,
    producerIdBlockDelay: producerIdBlockDelayMs,
    latency: latencyMs,
    replicationDelay: replicationDelayMs,
    metadataDelay: metadataDelayMs,
  };
  const read = Object.entries(topics).map(([name, topic]) => [name, readTopicOptions(name, topic, settings)] as const);
  return { ...settings, topics: new Map(read) };
}

export function readTopicOptions(name: unknown, given: unknown, cluster: Pick<ClusterSettings, 'brokers'>): Topic {
  if (!isTopicName(name)) fail('topic', 'a name of 1 to 249 letters, digits, ".", "_" and "-"', name);
  const { partitions, replicationFactor, firstOffset, configs, ...shorthands } = readOptions(`topic "${name}"`, given, {
    partitions: wholeNumber(1, { min: 1, max: partitionsMax }),
    replicationFactor: wholeNumber(Math.min(3, cluster.brokers), { min: 1, max: cluster.brokers }),
    minInsyncReplicas: optional(wholeNumber(undefined, { min: 1 })),
    segmentBytes: optional(wholeNumber(undefined, { min: 1 })),
    retentionBytes: optional(limit(Number.POSITIVE_INFINITY)),
    retentionMs: optional(limit(Number.POSITIVE_INFINITY)),
    timestampType: optional(oneOf(['CreateTime', 'LogAppendTime'], 'CreateTime')),
    maxMessageBytes: optional(wholeNumber(undefined, { min: 1, max: int32Max })),
    firstOffset: wholeNumber(0),
    configs: readConfigs,
  });
  const { minInsyncReplicas = 1 } = shorthands;
  if (minInsyncReplicas > replicationFactor) {
    throw new ConfigError(
      `topic "${name}": minInsyncReplicas ${minInsyncReplicas} exceeds replicationFactor ${replicationFactor}. Raise replicationFactor, or lower minInsyncReplicas.`,
      ['minInsyncReplicas', 'replicationFactor'],
    );
  }
  const error = findTopicConfigError(configs);
  if (error !== null) throw new ConfigError(`topic "${name}": ${error}`, ['configs']);
  for (const [option, config] of Object.entries(configOfOption)) {
    const value = shorthands[option as keyof typeof configOfOption];
    if (value === undefined) continue;
    if (configs.has(config))
      throw new ConfigError(`topic "${name}": set either ${option} or the config ${config}, not both.`, [
        option,
        'configs',
      ]);
    configs.set(config, value === Number.POSITIVE_INFINITY ? '-1' : String(value));
  }
  return { partitions, replicationFactor, firstOffset, configs, defaults: unlimitedDefaults };
}

const readConfigs: FieldReader<Map<string, string>> = (given = {}, field) => {
  if (!isPlainObject(given)) fail(field, 'a plain object that maps config names to values', given);
  const textOf = (value: unknown, name: string): string =>
    ['string', 'number', 'boolean'].includes(typeof value)
      ? String(value)
      : fail(`${field}.${name}`, 'a string, number or boolean', value);
  return new Map(Object.entries(given).map(([name, value]) => [name, textOf(value, name)]));
};

export const readTransactionVersion: FieldReader<1 | 2> = (given = 2, field) => {
  const version = numberFromText(given);
  return version === 1 || version === 2 ? version : fail(field, '1 or 2', given);
};

const readRacks: FieldReader<readonly string[]> = (given = [], field) => arrayOf('rack names', text)(given, field);

const readCodecs: FieldReader<readonly CompressionCodec[]> = (given = [], field) =>
  arrayOf('codecs', codec)(given, field);

const record: FieldReader<Record<string, unknown>> = (given = {}, field) =>
  isPlainObject(given) ? given : fail(field, 'a plain object that maps topic names to options', given);

/** Wraps a runtime with a seeded random source: splitmix32, whose period is 2^32. */
function withSeed(runtime: Runtime, seed: number): Runtime {
  let state = (seed ^ Math.floor(seed / 2 ** 32)) | 0;
  return {
    monotonicMs: () => runtime.monotonicMs(),
    wallClockMs: () => runtime.wallClockMs(),
    schedule: (delayMs, callback) => runtime.schedule(delayMs, callback),
    cancel: (timer) => runtime.cancel(timer),
    endOfTurn: (callback) => runtime.endOfTurn(callback),
    random: () => {
      state = (state + 0x9e3779b9) | 0;
      let mixed = state ^ (state >>> 16);
      mixed = Math.imul(mixed, 0x21f0aaad);
      mixed ^= mixed >>> 15;
      mixed = Math.imul(mixed, 0x735a2d97);
      return ((mixed ^ (mixed >>> 15)) >>> 0) / 2 ** 32;
    },
  };
}
