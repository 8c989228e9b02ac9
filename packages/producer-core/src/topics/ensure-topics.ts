import { type AnyLogger, inOneLine, log, type Runtime } from '@sendonce/foundation';
import {
  duration,
  type FieldReaders,
  logger,
  type Resolved,
  readOptions,
  runtime,
  withMethods,
} from '@sendonce/foundation/option-reader';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { provisionTopics } from './provision.ts';
import { readTopics, type Topics } from './topic-options.ts';

/** Options of `ensureTopics`. */
export interface EnsureTopicsOptions {
  /** A transport of its own, which `ensureTopics` connects and closes. */
  readonly transport: ProtocolTransport;
  /** The options of each topic, by topic name. */
  readonly topics: Topics;
  /**
   * How long `ensureTopics` retries unreachable brokers. Set it if Kafka may start later than your service.
   * @defaultValue `0`
   */
  readonly waitForBrokersMs?: number | undefined;
  /**
   * Receives the log entries. Without a logger, warnings go to `process.emitWarning`.
   * @defaultValue none
   */
  readonly logger?: AnyLogger | undefined;
  /**
   * The clock, timers and randomness.
   * @defaultValue `platformRuntime`
   */
  readonly runtime?: Runtime | undefined;
}

type ReadOptions = Omit<Resolved<EnsureTopicsOptions>, 'logger'> & { readonly logger: AnyLogger | undefined };

const readers: FieldReaders<ReadOptions> = {
  transport: withMethods('connect', 'close', 'request'),
  topics: readTopics,
  waitForBrokersMs: duration(0),
  logger,
  runtime,
};

/**
 * Creates the topics that are missing, and waits until their partitions have leaders. It does so as the client's method of this name does,
 * and never changes an existing topic.
 *
 * A test bed's `reset()` keeps only the client's topics, so list these in `createTestBed({ topics })`.
 * @throws {SendonceError} `TOPIC_NOT_CREATED` if Kafka refuses a topic.
 * @throws {TransportError} if Kafka rejects the credentials, or no broker is reachable within `waitForBrokersMs`.
 * @example
 * ```ts
 * import { ensureTopics } from 'sendonce/producer-core';
 * import { createKafkaTransport } from 'sendonce/transport-kafka';
 *
 * await ensureTopics({
 *   transport: createKafkaTransport({ brokers: ['localhost:9092'] }),
 *   topics: { payments: { partitions: 3 } },
 * });
 * ```
 */
export async function ensureTopics(options: EnsureTopicsOptions): Promise<void> {
  const { transport, topics, logger, ...timing } = readOptions('ensureTopics', options, readers);
  try {
    await provisionTopics(transport, () => topics, {
      ...timing,
      log: (text, details) => log(logger, details.code ? 'warn' : 'info', inOneLine(text, 1_000), details),
    });
  } finally {
    await transport.close();
  }
}
