import type { WarningCode } from '@sendonce/foundation';
import {
  callback,
  duration,
  fail,
  flag,
  flagFromText,
  limit,
  longestTimerMs,
  number,
  optional,
  protocolText,
  wholeNumber,
  withDefault,
} from '@sendonce/foundation/option-reader';
import type { ProducerOptions } from '@sendonce/producer-core';
import type { KafkaTransportOptions } from '@sendonce/transport-kafka';
import type { ICustomPartitioner, KafkaConfig, ProducerConfig, RetryOptions } from 'kafkajs-original';
import { anyNumber, checkClient, read, readTransport, timer } from '../client-config.ts';
import { nonRetriable, toKafkajsError } from '../errors.ts';
import { DefaultPartitioner } from '../original.ts';
import { unknownOptionCheck } from '../unknown-options.ts';

/** kafkajs's client and producer options, in sendonce's terms. */
export interface Config {
  readonly transport: KafkaTransportOptions;
  readonly producer: Omit<ProducerOptions, 'transport'> & { readonly minAttempts: number };
  readonly createPartitioner: ICustomPartitioner;
  /** The application's setting. It restricts `acks`, as in kafkajs; retries are idempotent either way. */
  readonly idempotent: boolean;
  readonly transactionalId: string | undefined;
  readonly transactionTimeoutMs: number;
  readonly retries: number;
  /** The sum of the pauses between kafkajs's retries. */
  readonly retryTimeMs: number;
  /** For connecting, to which the producer's own `retry` does not apply. */
  readonly clientRetry: Pick<Config, 'retries' | 'retryTimeMs'>;
}

const checkProducer = unknownOptionCheck('producer()', [
  ...['createPartitioner', 'retry', 'metadataMaxAge', 'allowAutoTopicCreation', 'idempotent', 'transactionalId'],
  ...['transactionTimeout', 'maxInFlightRequests'],
]);
const checkRetry = unknownOptionCheck('The producer’s retry', [
  ...['maxRetryTime', 'initialRetryTime', 'multiplier', 'retries', 'restartOnFailure'],
]);

/** kafkajs has no size limit of its own, so this is far above what topics usually accept. */
const bufferBytes = 64 * 1024 * 1024;
/** Time for requests that fail while a send waits for metadata, memory or a producer ID, on top of the pauses between retries. */
const firstAttemptMs = 5_000;
/** However slow the broker is, this many of those requests are awaited: a new topic or a new coordinator may fail the first two. */
const minAttempts = 3;
const lingerMs = 5;

/** @throws {KafkaJSNonRetriableError} naming an invalid or unsupported option. */
export function readConfig(client: KafkaConfig, producer: ProducerConfig = {}): Config {
  checkClient(client);
  checkProducer(producer);
  try {
    return translate(client, producer);
  } catch (error) {
    throw toKafkajsError(error);
  }
}

function translate(client: KafkaConfig, producer: ProducerConfig): Config {
  const idempotent = read(withDefault(false, flag), producer.idempotent, 'idempotent');
  for (const { retry } of [client, producer]) if (typeof (retry ?? {}) !== 'object') fail('retry', 'an object', retry);
  const { retries, retryTimeMs, backoff } = readRetry({ ...client.retry, ...producer.retry });
  const clientRetry = readRetry({ ...client.retry });
  if (idempotent && retries < 1) {
    throw nonRetriable('Idempotent producer must allow retries to protect against transient errors');
  }
  const requestTimeout = read(duration(30_000, { minMs: 1 }), client.requestTimeout, 'requestTimeout');
  const requestTimeoutMs = timer(requestTimeout + lingerMs) - lingerMs;
  // sendonce retries by time: it gets as long as kafkajs's attempts and pauses can take.
  const deliveryTimeoutMs = timer((retries + 1) * requestTimeoutMs + retryTimeMs + lingerMs);
  // Left unset, a silent connection may be dropped before the timeout. The producer's default is kafkajs's.
  const givenTimeoutMs = client.requestTimeout == null ? undefined : requestTimeoutMs;
  const transport = readTransport(client, producer.allowAutoTopicCreation);
  return {
    transport: { ...transport, ssl: readSsl(client.ssl), requestTimeout: givenTimeoutMs },
    producer: {
      clientId: transport.clientId,
      requestTimeoutMs: givenTimeoutMs,
      deliveryTimeoutMs,
      maxBlockMs: Math.min(deliveryTimeoutMs, retryTimeMs + firstAttemptMs),
      minAttempts: Math.min(minAttempts, Math.floor(retries) + 1),
      waitForBrokersMs: clientRetry.retryTimeMs,
      ...backoff,
      lingerMs,
      maxInFlight: Math.min(5, read(limit(5), producer.maxInFlightRequests || undefined, 'maxInFlightRequests')),
      metadataMaxAgeMs: timer(Math.max(1, read(anyNumber(300_000), producer.metadataMaxAge, 'metadataMaxAge'))),
      maxRequestSize: bufferBytes,
      bufferMemory: bufferBytes,
    },
    createPartitioner: read(
      withDefault(DefaultPartitioner, callback<ICustomPartitioner>('that returns a partitioner')),
      producer.createPartitioner,
      'createPartitioner',
    ),
    idempotent,
    transactionalId: read(optional(protocolText), producer.transactionalId || undefined, 'transactionalId'),
    transactionTimeoutMs: read(
      wholeNumber(60_000, { min: 1, max: longestTimerMs }),
      producer.transactionTimeout,
      'transactionTimeout',
    ),
    retries,
    retryTimeMs,
    clientRetry,
  };
}

/** The text `'false'` means false, as everywhere in sendonce. Other text means true, as in kafkajs. */
function readSsl(ssl: KafkaConfig['ssl']): KafkaTransportOptions['ssl'] {
  if (!ssl) return undefined;
  const given: unknown = typeof ssl === 'object' ? ssl.rejectUnauthorized : ssl;
  if (typeof given !== 'string') return ssl;
  const isOn = flagFromText(given) !== false;
  if (!isOn) {
    const option = typeof ssl === 'object' ? 'ssl.rejectUnauthorized' : 'ssl';
    process.emitWarning(
      `${option} is text, which the producer reads as false, but the consumer and the admin client as true. Pass a boolean.`,
      { type: 'SendonceWarning', code: 'SENDONCE_WEAK_GUARANTEES' satisfies WarningCode },
    );
  }
  return typeof ssl === 'object' ? { ...ssl, rejectUnauthorized: isOn } : isOn;
}

function readRetry(retry: RetryOptions) {
  // sendonce's jitter is fixed, at kafkajs's default.
  checkRetry(retry.factor === 0.2 ? { ...retry, factor: undefined } : retry);
  const retries = read(anyNumber(5), retry.retries, 'retry.retries');
  const firstMs = timer(read(anyNumber(300), retry.initialRetryTime, 'retry.initialRetryTime'));
  const longestMs = timer(read(anyNumber(30_000), retry.maxRetryTime, 'retry.maxRetryTime'));
  const multiplier = Math.max(1, read(number(2), retry.multiplier, 'retry.multiplier'));

  let retryTimeMs = 0;
  let left = retries;
  let pauseMs = Math.max(1, firstMs);
  for (; left > 0 && pauseMs < longestMs && multiplier > 1; left--, pauseMs *= multiplier) retryTimeMs += pauseMs;
  retryTimeMs += Math.max(0, left) * Math.max(1, Math.min(pauseMs, longestMs));

  // Unless the application chose pauses, sendonce's shorter ones apply: they recover from a failover sooner.
  const retryBackoffMs = Math.min(retry.initialRetryTime == null ? 100 : firstMs, longestMs);
  const retryBackoffMaxMs = retry.maxRetryTime == null ? Math.max(1_000, retryBackoffMs) : longestMs;
  return { retries, retryTimeMs: timer(retryTimeMs), backoff: { retryBackoffMs, retryBackoffMaxMs } };
}
