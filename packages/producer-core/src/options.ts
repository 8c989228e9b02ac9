import { ConfigError } from './errors.ts';
import { hookNames, type ProducerHooks, type ProducerLogger } from './hooks/hooks.ts';
import type { IdempotencyKeyReader } from './idempotency-key.ts';
import {
  callback,
  checkFields,
  codec,
  duration,
  type FieldReader,
  type FieldReaders,
  flag,
  longestTimerMs,
  numberFromText,
  oneOf,
  optional,
  type Resolved,
  readOptions,
  runtime,
  text,
  wholeNumber,
  withDefault,
  withMethods,
} from './option-reader.ts';
import type { ProducerRecord } from './record.ts';
import type { CompressionCodec, CompressionName } from './record-batch/index.ts';
import type { Runtime } from './runtime.ts';
import type { Acks, ProtocolTransport, Transport } from './transport/transport.ts';

/** Picks a partition from 0 to `partitionCount - 1`. Called once a record, synchronously. */
export type Partitioner = (record: ProducerRecord, partitionCount: number) => number;

/** Options of `createProducer`. Durations are milliseconds, sizes bytes. */
export interface ProducerOptions {
  /** The way to the cluster; the producer connects and closes it. */
  readonly transport: Transport;
  /** Names this producer in messages and telemetry. Default `'sendonce'`. */
  readonly clientId?: string | undefined;
  /** Whether the broker recognises repeats. Default true; off only when written here (rule C15). */
  readonly idempotence?: boolean | undefined;
  /** `'all'` (default; idempotence needs it), `'leader'` or `'none'`, or Kafka's numbers for them: -1, 1 and 0. */
  readonly acks?: Acks | -1 | 0 | 1 | undefined;
  /** Produce requests without an answer, per broker. Default 5, which is also the most that idempotence allows (rule C5). */
  readonly maxInFlight?: number | undefined;
  /**
   * The longest a record waits for others to share its request while its broker works on another one. A bound, not a wait (rule C18);
   * when a broker answers later than it could, as much is added, a second at most. 0: never wait. Default 5.
   */
  readonly lingerMs?: number | undefined;
  /** A batch's size before compression at which it is full. Default 262,144. */
  readonly batchSize?: number | undefined;
  /** Largest produce request, and so largest record. Default 1,048,576. */
  readonly maxRequestSize?: number | undefined;
  /** Memory for records that are not settled. Default 33,554,432 (rule C14). */
  readonly bufferMemory?: number | undefined;
  /** The longest `send` waits for memory or for the topic's metadata, and `createProducer` for its producer id. Default 60,000. */
  readonly maxBlockMs?: number | undefined;
  /**
   * How long `createProducer` waits for brokers that can't be reached yet, as when a whole system starts. Default 0: it rejects at once.
   */
  readonly waitForBrokersMs?: number | undefined;
  /** The longest a request waits for its answer. Default 30,000. */
  readonly requestTimeoutMs?: number | undefined;
  /** One budget per batch, from its creation: waiting, attempts and pauses (rule C8). Default 120,000. */
  readonly deliveryTimeoutMs?: number | undefined;
  /** Pause before the first retry; doubles up to `retryBackoffMaxMs`, ±20 %. Default 100. */
  readonly retryBackoffMs?: number | undefined;
  /** Default 1,000. */
  readonly retryBackoffMaxMs?: number | undefined;
  /** Age at which metadata is asked for again. A topic that nothing was sent to for that long is forgotten instead. Default 300,000. */
  readonly metadataMaxAgeMs?: number | undefined;
  /** What the broker's `producer.id.expiration.ms` is; `Infinity` if producer ids never expire. Default 86,400,000 (rule C19). */
  readonly producerIdExpirationMs?: number | undefined;
  /** `'none'` (default), `'gzip'`, `'zstd'`, `'snappy'` (needs the package snappy), `'lz4'` (needs lz4-napi), in any letter case, or a codec of your own. */
  readonly compression?: CompressionName | Uppercase<CompressionName> | CompressionCodec | undefined;
  /** Default: explicit partition, else the key's hash as Java's client computes it, else a partition that changes as batches fill. */
  readonly partitioner?: Partitioner | undefined;
  /**
   * Sets the header `idempotency-key`, by which consumers recognise a record that was sent again (rule D1): the
   * payment's id, say. Absent, no header is set. A record that has the header, in any letter case, keeps its own unless that is blank; one for which `undefined` is returned gets none.
   * When it throws or returns a blank key or anything but text or bytes, that record is refused with a {@link ConfigError}.
   */
  readonly idempotencyKey?: IdempotencyKeyReader | undefined;
  readonly hooks?: ProducerHooks | undefined;
  /** Without one, warnings go to `process.emitWarning` and the startup report to nobody. */
  readonly logger?: ProducerLogger | undefined;
  /** Clock, timers and randomness; the platform's by default (rule C17). */
  readonly runtime?: Runtime | undefined;
}

/** Options of a producer whose records go through transactions. */
export interface TransactionalProducerOptions extends ProducerOptions {
  /**
   * Names the producer beyond its process: who starts with the same id takes over from whoever had it. So each of those that run at the same
   * time needs one of its own, and a restart the same one again.
   */
  readonly transactionalId: string;
  /**
   * The longest a transaction may be open, in milliseconds. It is aborted then. Brokers allow 900,000 by default (`transaction.max.timeout.ms`).
   * Default 60,000.
   */
  readonly transactionTimeoutMs?: number | undefined;
}

type Defaulted = Omit<
  Resolved<ProducerOptions>,
  'acks' | 'compression' | 'partitioner' | 'idempotencyKey' | 'hooks' | 'logger'
>;

/** Options with every default filled in. */
export interface ResolvedOptions extends Defaulted {
  readonly acks: Acks;
  readonly compression: CompressionName | CompressionCodec;
  readonly partitioner: Partitioner | undefined;
  readonly idempotencyKey: IdempotencyKeyReader | undefined;
  readonly hooks: ProducerHooks;
  readonly logger: ProducerLogger | undefined;
  readonly transactionalId: string | undefined;
  readonly transactionTimeoutMs: number;
}

const bytes = (byDefault: number, min: number) => wholeNumber(byDefault, { min, max: 1_073_741_824 });
const timer = (byDefault: number, minMs: number) => duration(byDefault, { minMs, maxMs: longestTimerMs });

const acksByNumber = new Map<unknown, Acks>([
  [-1, 'all'],
  [1, 'leader'],
  [0, 'none'],
]);

const readAcks: FieldReader<Acks> = (given, field) =>
  acksByNumber.get(numberFromText(given)) ?? oneOf(['all', 'leader', 'none'], 'all')(given, field);

const readCompression: FieldReader<CompressionName | CompressionCodec> = (given, field) =>
  typeof given === 'object'
    ? codec(given, field)
    : oneOf(['none', 'gzip', 'snappy', 'lz4', 'zstd'], 'none')(given, field);

/** The very object that was given: its functions may want their `this`. */
const readHooks: FieldReader<ProducerHooks> = (given = {}, field) => {
  checkFields(field, given, hookNames);
  const hooks = given as ProducerHooks;
  for (const name of hookNames) {
    if (hooks[name] !== undefined) callback('that hears what happens')(hooks[name], `${field}.${name}`);
  }
  return hooks;
};

const readers: FieldReaders<ResolvedOptions> = {
  transport: (given, field) => {
    if (given !== undefined)
      return withMethods<Transport>('connect', 'close', 'metadata', 'initProducerId', 'produce')(given, field);
    throw new ConfigError('transport is missing: pass createKafkaTransport(…) or a memory cluster’s transport().', [
      field,
    ]);
  },
  clientId: withDefault('sendonce', text),
  idempotence: withDefault(true, flag),
  acks: readAcks,
  maxInFlight: wholeNumber(5, { min: 1, max: 1_000 }),
  lingerMs: timer(5, 0),
  batchSize: bytes(262_144, 512),
  maxRequestSize: bytes(1_048_576, 512),
  bufferMemory: bytes(33_554_432, 4_096),
  maxBlockMs: timer(60_000, 0),
  waitForBrokersMs: duration(0),
  requestTimeoutMs: timer(30_000, 1),
  deliveryTimeoutMs: timer(120_000, 1),
  retryBackoffMs: timer(100, 0),
  retryBackoffMaxMs: timer(1_000, 0),
  metadataMaxAgeMs: timer(300_000, 1),
  producerIdExpirationMs: duration(86_400_000, { minMs: 1, maxMs: Number.POSITIVE_INFINITY }),
  compression: readCompression,
  partitioner: optional(callback('(record, partitionCount) => partition')),
  idempotencyKey: optional(callback('(record) => key, or undefined for none')),
  hooks: readHooks,
  logger: optional(withMethods('info', 'warn')),
  runtime,
  transactionalId: optional(text),
  transactionTimeoutMs: wholeNumber(60_000, { min: 1, max: longestTimerMs }),
};

/** Two options that do not go together (rule C15): says both, and the way out. */
function checkTogether(options: ResolvedOptions): void {
  const conflict = (setting: string, other: string, why: string, fix: string): never => {
    throw new ConfigError(
      `Options ${setting} and ${other} conflict: ${why} ${fix}`,
      [setting, other].map((field) => field.split(':')[0]!),
    );
  };
  if (options.idempotence && options.acks !== 'all') {
    conflict(
      `acks: '${options.acks}'`,
      'idempotence: true',
      'the broker recognises repeats only of what every in-sync replica has.',
      "Write acks: 'all', or give up the promise with idempotence: false.",
    );
  }
  if (options.idempotence && options.maxInFlight > 5) {
    conflict(
      `maxInFlight: ${options.maxInFlight}`,
      'idempotence: true',
      'a broker remembers five batches per producer and partition, so a sixth could not be recognised as a repeat.',
      'Write maxInFlight: 5 or less, or give up the promise with idempotence: false.',
    );
  }
  if (options.transactionalId !== undefined && !options.idempotence) {
    conflict(
      'transactionalId',
      'idempotence: false',
      'a transaction whose retries are stored twice is not what was committed.',
      'Leave idempotence out, or give up transactions.',
    );
  }
  if (
    options.transactionalId !== undefined &&
    typeof (options.transport as Partial<ProtocolTransport>).request !== 'function'
  ) {
    conflict(
      'transactionalId',
      'transport',
      'this transport carries no requests to coordinators.',
      'Pass createKafkaTransport(…) or a memory cluster’s transport(), in their present versions.',
    );
  }
  if (options.deliveryTimeoutMs < options.requestTimeoutMs + options.lingerMs) {
    conflict(
      `deliveryTimeoutMs: ${options.deliveryTimeoutMs}`,
      `requestTimeoutMs: ${options.requestTimeoutMs}`,
      'the time for one request and lingerMs must fit into the time for all of them.',
      'Raise deliveryTimeoutMs or lower requestTimeoutMs.',
    );
  }
  if (options.retryBackoffMaxMs < options.retryBackoffMs) {
    conflict(
      `retryBackoffMaxMs: ${options.retryBackoffMaxMs}`,
      `retryBackoffMs: ${options.retryBackoffMs}`,
      'the largest pause is below the first.',
      'Raise retryBackoffMaxMs.',
    );
  }
  if (options.batchSize > options.maxRequestSize) {
    conflict(
      `batchSize: ${options.batchSize}`,
      `maxRequestSize: ${options.maxRequestSize}`,
      'a full batch would not fit into a request.',
      'Lower batchSize or raise maxRequestSize (and the topic’s max.message.bytes).',
    );
  }
  if (options.bufferMemory < options.maxRequestSize) {
    conflict(
      `bufferMemory: ${options.bufferMemory}`,
      `maxRequestSize: ${options.maxRequestSize}`,
      'the largest record would never fit into memory.',
      'Raise bufferMemory or lower maxRequestSize.',
    );
  }
}

/**
 * Checks options and fills in defaults. An absent batchSize follows a smaller maxRequestSize.
 * @throws {ConfigError} naming each option that is wrong, and what to write instead.
 */
export function resolveOptions(options: ProducerOptions | TransactionalProducerOptions): ResolvedOptions {
  const read = readOptions<ResolvedOptions>('createProducer', options, readers);
  const batchSize = options.batchSize === undefined ? Math.min(read.batchSize, read.maxRequestSize) : read.batchSize;
  const resolved = { ...read, batchSize };
  checkTogether(resolved);
  if (
    read.transactionalId === undefined &&
    (options as Partial<TransactionalProducerOptions>).transactionTimeoutMs !== undefined
  ) {
    throw new ConfigError(
      'transactionTimeoutMs has no effect without transactionalId. Set that, too, or leave both out.',
      ['transactionTimeoutMs', 'transactionalId'],
    );
  }
  return resolved;
}
