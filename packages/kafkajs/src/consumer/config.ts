import type { ConsumerOptions } from '@sendonce/consumer';
import { duration, fail, longestTimerMs, optional, text } from '@sendonce/foundation/option-reader';
import { createKafkaTransport, type KafkaTransportOptions } from '@sendonce/transport-kafka';
import type { ConsumerConfig, KafkaConfig, RetryOptions } from 'kafkajs-original';
import { anyNumber, checkClient, read, readTransport } from '../client-config.ts';
import { nonRetriable } from '../errors.ts';
import { defaultRetry, roundRobin } from '../original.ts';
import { unknownOptionCheck } from '../unknown-options.ts';

export type RetryPolicy = typeof defaultRetry & Pick<RetryOptions, 'restartOnFailure'>;

/** kafkajs's client and consumer options, in sendonce's terms. */
export interface ConsumerSettings {
  readonly groupId: string;
  readonly transport: KafkaTransportOptions;
  readonly consumer: Omit<ConsumerOptions, 'transport' | 'topics' | 'groupId'>;
  /** For handlers and commits. */
  readonly retry: RetryPolicy;
  /** For connecting and subscribing. */
  readonly clientRetry: RetryOptions;
  /** The most fetched bytes in one batch. A larger record batch is delivered alone. */
  readonly batchBytes: number;
  readonly heartbeatIntervalMs: number;
  readonly maxWaitMs: number;
  readonly rebalanceTimeoutMs: number;
  /** How long a handler may show no progress. kafkajs allows it `sessionTimeout`, and Java `rebalanceTimeout`. */
  readonly hungAfterMs: number;
}

const mebibyte = 1024 * 1024;
const longestFetchWaitMs = 300_000;
/** With `heartbeatInterval: 0`, kafkajs sends one per message. */
const shortestHeartbeatMs = 10;

const consumerOptions = [
  ...['groupId', 'partitionAssigners', 'metadataMaxAge', 'sessionTimeout', 'rebalanceTimeout', 'heartbeatInterval'],
  ...['maxBytesPerPartition', 'minBytes', 'maxBytes', 'maxWaitTimeInMs', 'retry', 'allowAutoTopicCreation'],
  ...['readUncommitted', 'rackId'],
];
/** kafkajs has `maxInFlightRequests`, and libraries always pass it. It changes nothing that a consumer's handlers see. */
const checkConsumer = unknownOptionCheck('consumer()', consumerOptions, ['maxInFlightRequests']);

const within = (min: number, value: number, max: number): number => Math.max(min, Math.min(Math.ceil(value), max));

/** @throws with the reason, if this consumer has to be kafkajs's own. */
export function readConsumerConfig(client: KafkaConfig, config: ConsumerConfig): ConsumerSettings {
  const chosen = process.env.SENDONCE_KAFKAJS_CONSUMER?.trim() || 'sendonce';
  if (chosen !== 'sendonce') throw nonRetriable(`SENDONCE_KAFKAJS_CONSUMER is "${chosen}".`);
  if (config.partitionAssigners?.some((assigner) => assigner !== roundRobin))
    throw nonRetriable('custom partitionAssigners are not supported.');
  checkClient(client);
  checkConsumer(config);

  const numberOf = (name: keyof ConsumerConfig, byDefault: number): number =>
    read(anyNumber(byDefault), config[name], name);
  const sessionTimeoutMs = within(2, numberOf('sessionTimeout', 30_000), longestTimerMs);
  const heartbeatIntervalMs = numberOf('heartbeatInterval', 3_000);
  if (heartbeatIntervalMs >= sessionTimeoutMs) fail('heartbeatInterval', 'below sessionTimeout', heartbeatIntervalMs);
  const rebalanceTimeoutMs = within(0, numberOf('rebalanceTimeout', 60_000), longestTimerMs >> 1);
  const maxWaitMs = within(1, numberOf('maxWaitTimeInMs', 5_000), longestFetchWaitMs);
  const minBytes = within(1, numberOf('minBytes', 1), 256 * mebibyte);
  const maxBytes = numberOf('maxBytes', 10 * mebibyte);
  const batchBytes = Math.min(maxBytes, numberOf('maxBytesPerPartition', mebibyte));
  const requestTimeout = read(optional(duration(0, { minMs: 1 })), client.requestTimeout, 'requestTimeout');
  const requestTimeoutMs = requestTimeout && within(1, requestTimeout, longestTimerMs - longestFetchWaitMs);

  const transport = {
    ...readTransport(client, config.allowAutoTopicCreation),
    ssl: readSsl(client.ssl),
    requestTimeout: requestTimeoutMs,
  };
  // Only to validate the options: it opens no connection.
  void createKafkaTransport(transport).close();
  const { retry = { retries: 5 } } = config;
  return {
    groupId: text(config.groupId, 'groupId'),
    transport,
    consumer: {
      sessionTimeoutMs,
      heartbeatIntervalMs: Math.min(Math.max(shortestHeartbeatMs, heartbeatIntervalMs), sessionTimeoutMs >> 1),
      // It takes a heartbeat to notice a rebalance.
      drainTimeoutMs: within(0, rebalanceTimeoutMs + heartbeatIntervalMs, longestTimerMs >> 1),
      fetchMaxWaitMs: maxWaitMs,
      fetchMinBytes: minBytes,
      // Half of this budget holds fetched records. The rest is for decompression, which happens only for the running handlers here.
      fetchAheadBytes: within(Math.max(4 * mebibyte, 4 * minBytes), 6 * maxBytes, 1024 * mebibyte),
      requestTimeoutMs,
      metadataMaxAgeMs: within(100, numberOf('metadataMaxAge', 300_000), longestTimerMs),
      isolation: config.readUncommitted ? 'read_uncommitted' : 'read_committed',
      rack: read(optional(text), config.rackId || undefined, 'rackId'),
    },
    retry: { ...defaultRetry, ...client.retry, ...retry },
    clientRetry: { ...client.retry },
    batchBytes,
    heartbeatIntervalMs,
    maxWaitMs,
    rebalanceTimeoutMs,
    hungAfterMs: Math.max(sessionTimeoutMs, rebalanceTimeoutMs),
  };
}

/** Any text means true, as in kafkajs. */
function readSsl(ssl: KafkaConfig['ssl']): KafkaTransportOptions['ssl'] {
  if (typeof ssl !== 'object') return Boolean(ssl);
  return typeof ssl?.rejectUnauthorized === 'string' ? { ...ssl, rejectUnauthorized: true } : (ssl ?? false);
}
