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
  wholeNumber,
  withDefault,
} from '@sendonce/producer-core/option-reader';
import type { CompressionCodec } from '@sendonce/producer-core/record-batch';
import { ConfigError, type Runtime } from '@sendonce/producer-core/transport';
import type { DelayRange } from './delay-line.ts';
import { type DelayOption, delay } from './delay-option.ts';
import type { Profile } from './profile.ts';
import { lastUsableEpoch } from './profile.ts';

export interface TopicOptions {
  /** Default 1. */
  readonly partitions?: number | undefined;
  /** Replicas of each partition, the leader included. Default: 3, or as many as there are brokers. */
  readonly replicationFactor?: number | undefined;
  /** `acks: 'all'` needs at least this many in-sync replicas. Default 1. */
  readonly minInsyncReplicas?: number | undefined;
  /** Size at which a new segment begins, and a snapshot of the producer state is taken. Default 16 MiB, or a quarter of `retentionBytes`. */
  readonly segmentBytes?: number | undefined;
  /** Old segments go while what remains is at least this large. Default: the cluster's. */
  readonly retentionBytes?: number | undefined;
  /** Old segments go when their newest record is older than this. Looked at when a segment begins. Default Infinity. */
  readonly retentionMs?: number | undefined;
  /** Whose clock the records carry. Default `CreateTime`: the producer's. */
  readonly timestampType?: 'CreateTime' | 'LogAppendTime' | undefined;
  /** Largest batch. Default: the cluster's. */
  readonly maxMessageBytes?: number | undefined;
  /** Offset of the first record of each partition. Default 0. */
  readonly firstOffset?: number | undefined;
}

export interface MemoryClusterOptions {
  /** Number of brokers; their ids are 1, 2, 3 and so on. Default 1. */
  readonly brokers?: number | undefined;
  readonly topics?: Readonly<Record<string, TopicOptions>> | undefined;
  /** Time, timers and chance. Default: the platform's. With a simulated one a run is a pure function of its seed (M7). */
  readonly runtime?: Runtime | undefined;
  /** Makes chance repeatable where the runtime's isn't. Default: chance comes from the runtime. */
  readonly seed?: number | undefined;
  /**
   * `kafka-4` (default): what Kafka 3.9 and 4.1 answer. `tutorial`, for lessons: the protocol as it is taught, and as brokers before
   * Kafka 2.5 spoke it.
   */
  readonly profile?: Profile | undefined;
  /**
   * Whether produce requests name topics by the ids that the client knows, as with Kafka from 4.1 on: what is on its way to a topic that
   * was deleted and made again is refused then (UNKNOWN_TOPIC_ID), and does not get into the new one. Default: not with profile `tutorial`.
   */
  readonly topicIds?: boolean | undefined;
  /** Idle time after which a partition forgets a producer (M5). Default a day. */
  readonly producerIdExpirationMs?: number | undefined;
  /** How often brokers look for producers to forget. Default ten minutes. */
  readonly producerIdExpirationCheckMs?: number | undefined;
  /** Producer ids that a broker gets from the controller at a time (M1). Default 1000. */
  readonly producerIdBlockSize?: number | undefined;
  /** Default 0. */
  readonly firstProducerId?: number | undefined;
  /**
   * Where a new transactional id begins; each transaction or restart takes an epoch. Default 0. The last one is 32,766, and then the id gets
   * another producer id with epoch 0.
   */
  readonly firstProducerEpoch?: number | undefined;
  /** How long a broker waits for such a block, and answers COORDINATOR_LOAD_IN_PROGRESS meanwhile. Default 0. */
  readonly producerIdBlockDelayMs?: DelayOption | undefined;
  /**
   * The protocol of transactions that clients are told to speak (Kafka's feature `transaction.version`). Default 2, as of Kafka 4.0; with 1 they
   * behave as with older brokers. `cluster.setTransactionVersion()` changes it while the cluster runs.
   */
  readonly transactionVersion?: 1 | 2 | undefined;
  /** Longest time that a producer may ask for before its transaction is aborted (`transaction.max.timeout.ms`). Default 15 minutes. */
  readonly transactionMaxTimeoutMs?: number | undefined;
  /**
   * How often coordinators look for transactions that last too long, and abort them
   * (`transaction.abort.timed.out.transaction.cleanup.interval.ms`). Default ten seconds.
   */
  readonly transactionTimeoutCheckMs?: number | undefined;
  /** Time without use after which a transactional id is forgotten (`transactional.id.expiration.ms`). Default seven days. */
  readonly transactionalIdExpirationMs?: number | undefined;
  /** Largest batch. Default 1 MiB and 12 bytes, as Kafka's. */
  readonly maxMessageBytes?: number | undefined;
  /**
   * What each partition keeps at least; older segments go, and with them the memory that they take. Default Infinity: everything is kept. Topics
   * may differ.
   */
  readonly retentionBytes?: number | undefined;
  /** Whether a client that asks for a topic that is missing gets it, with the default options. Default false. */
  readonly autoCreateTopics?: boolean | undefined;
  /** Time on the way, in each direction. Default 0: a request is answered in the event-loop turn after the one that sent it. */
  readonly latencyMs?: DelayOption | undefined;
  /** Time that a follower takes to copy what is new. Default 0: before the leader answers. */
  readonly replicationDelayMs?: DelayOption | undefined;
  /** Time until a broker hears of a new leader. Default 0: at once. */
  readonly metadataDelayMs?: DelayOption | undefined;
  /** Time until the controller notices that a broker was killed. Default 0: at once. */
  readonly electionDelayMs?: number | undefined;
  /** Time until the controller gives up on a frozen broker. Default 9 s, as Kafka's. */
  readonly sessionTimeoutMs?: number | undefined;
  /**
   * Decoders for compressed batches. Default: each is loaded when the first batch of its kind comes. Give those of
   * `loadAvailableCodecs()` where a run must be a pure function of its seed: loading takes real time.
   */
  readonly codecs?: readonly CompressionCodec[] | undefined;
}

export type Topic = Resolved<TopicOptions>;

export interface ClusterSettings {
  readonly brokers: number;
  readonly topics: ReadonlyMap<string, Topic>;
  readonly runtime: Runtime;
  readonly profile: Profile;
  readonly topicIds: boolean;
  readonly producerIdExpirationMs: number;
  readonly producerIdExpirationCheckMs: number;
  readonly producerIdBlockSize: number;
  readonly firstProducerId: number;
  readonly firstProducerEpoch: number;
  readonly producerIdBlockDelay: DelayRange;
  readonly transactionVersion: 1 | 2;
  readonly transactionMaxTimeoutMs: number;
  readonly transactionTimeoutCheckMs: number;
  readonly transactionalIdExpirationMs: number;
  readonly maxMessageBytes: number;
  readonly retentionBytes: number;
  readonly autoCreateTopics: boolean;
  readonly latency: DelayRange;
  readonly replicationDelay: DelayRange;
  readonly metadataDelay: DelayRange;
  readonly electionDelayMs: number;
  readonly sessionTimeoutMs: number;
  readonly codecs: readonly CompressionCodec[];
}

const dayMs = 24 * 60 * 60 * 1000;
const segmentBytesMax = 16 * 1024 * 1024;
const brokersMax = 100;
export const partitionsMax = 100_000;
/** Of a whole cluster: beyond that clients can make no topics. */
export const partitionsForClientsMax = 10_000;
const int32Max = 0x7fffffff;
/** Kafka's own limit on the length of a topic's name, and the characters it may have. */
const topicNamePattern = /^(?!\.{1,2}$)[a-zA-Z0-9._-]{1,249}$/;

export function isTopicName(name: unknown): name is string {
  return typeof name === 'string' && topicNamePattern.test(name);
}

export function readClusterOptions(given: unknown): ClusterSettings {
  const { topics, runtime, seed, producerIdBlockDelayMs, latencyMs, replicationDelayMs, metadataDelayMs, ...rest } =
    readOptions('createMemoryCluster', given, {
      brokers: wholeNumber(1, { min: 1, max: brokersMax }),
      topics: record,
      runtime: readRuntime,
      seed: optional(wholeNumber(0)),
      profile: oneOf(['tutorial', 'kafka-4'], 'kafka-4'),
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
      codecs: readCodecs,
    });
  const settings = {
    ...rest,
    topicIds: rest.topicIds ?? rest.profile === 'kafka-4',
    runtime: seed === undefined ? runtime : withSeed(runtime, seed),
    producerIdBlockDelay: producerIdBlockDelayMs,
    latency: latencyMs,
    replicationDelay: replicationDelayMs,
    metadataDelay: metadataDelayMs,
  };
  const read = Object.entries(topics).map(([name, topic]) => [name, readTopicOptions(name, topic, settings)] as const);
  return { ...settings, topics: new Map(read) };
}

export function readTopicOptions(
  name: unknown,
  given: unknown,
  cluster: Pick<ClusterSettings, 'brokers' | 'maxMessageBytes' | 'retentionBytes'>,
): Topic {
  if (!isTopicName(name)) fail('topic', 'a name of 1 to 249 letters, digits, ".", "_" and "-"', name);
  const { segmentBytes, ...topic } = readOptions<Omit<Topic, 'segmentBytes'> & Pick<TopicOptions, 'segmentBytes'>>(
    `topic "${name}"`,
    given,
    {
      partitions: wholeNumber(1, { min: 1, max: partitionsMax }),
      replicationFactor: wholeNumber(Math.min(3, cluster.brokers), { min: 1, max: cluster.brokers }),
      minInsyncReplicas: wholeNumber(1, { min: 1 }),
      segmentBytes: optional(wholeNumber(undefined, { min: 1 })),
      retentionBytes: limit(cluster.retentionBytes),
      retentionMs: limit(Number.POSITIVE_INFINITY),
      timestampType: oneOf(['CreateTime', 'LogAppendTime'], 'CreateTime'),
      maxMessageBytes: wholeNumber(cluster.maxMessageBytes, { min: 1, max: int32Max }),
      firstOffset: wholeNumber(0),
    },
  );
  if (topic.minInsyncReplicas > topic.replicationFactor) {
    throw new ConfigError(
      `topic "${name}": minInsyncReplicas ${topic.minInsyncReplicas} can't be reached with replicationFactor ${topic.replicationFactor}. Raise replicationFactor, or lower minInsyncReplicas.`,
      ['minInsyncReplicas', 'replicationFactor'],
    );
  }
  // The newest segment always stays: a large one would make little of a small limit.
  const byDefault = Math.min(segmentBytesMax, Math.max(1, Math.floor(topic.retentionBytes / 4)));
  return { ...topic, segmentBytes: segmentBytes ?? byDefault };
}

export const readTransactionVersion: FieldReader<1 | 2> = (given = 2, field) => {
  const version = numberFromText(given);
  return version === 1 || version === 2 ? version : fail(field, '1 or 2', given);
};

const readCodecs: FieldReader<readonly CompressionCodec[]> = (given = [], field) =>
  arrayOf('codecs', codec)(given, field);

const record: FieldReader<Record<string, unknown>> = (given = {}, field) =>
  isPlainObject(given) ? given : fail(field, 'a plain object from topic names to options', given);

/** The same clock and timers with chance of its own: splitmix32, which passes through every one of 2^32 states. */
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
