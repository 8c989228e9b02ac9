import { ConfigError } from '@sendonce/kafka-protocol/common';
import {
  duration,
  type FieldReaders,
  type Resolved,
  readOptions,
  text,
  wholeNumber,
  withMethods,
} from '@sendonce/kafka-protocol/option-reader';
import type { FailurePolicy, RetryBackoff } from '../model/failure-policy.ts';
import type { DeadLetterProducer } from '../model/moved-record.ts';
import { type RetryTopic, retryTopics } from '../model/retry-topic.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import { retryBackoff } from '../time/backoff.ts';
import { moveTo } from './move.ts';
import { type RedactOptions, redactor } from './reason.ts';

export interface RetryThenDeadLetterOptions extends RetryBackoff, RedactOptions {
  /**
   * How many attempts a message gets before it is dead-lettered. With the default backoff, 10 attempts take 50 s, which outlasts a restart
   * of a dependency.
   * @defaultValue `10`
   */
  readonly attempts?: number | undefined;
  /** The producer that writes to the dead-letter topic. Use an idempotent one, so that each message is written once. */
  readonly producer: DeadLetterProducer;
  /** The dead-letter topic. It must exist. */
  readonly topic: string;
}

/** @deprecated Use {@link RetryThenDeadLetterOptions}. */
export type RetryThenParkOptions = RetryThenDeadLetterOptions;

const inPlaceReaders: FieldReaders<Resolved<Omit<RetryThenDeadLetterOptions, 'redact'>> & RedactOptions> = {
  attempts: wholeNumber(10, { min: 1 }),
  retryBackoffMs: duration(retryBackoff.firstMs),
  retryBackoffMaxMs: duration(retryBackoff.longestMs),
  producer: withMethods('send'),
  topic: text,
  redact: redactor,
};

/**
 * A failure policy with a dead-letter topic (DLQ). Tries a message
 * `attempts` times in place, or once if it throws an {@link UnprocessableError}, then writes it to
 * `topic` with headers for its origin and its error. The partition is blocked until that write is
 * acknowledged.
 * @throws {ConfigError} for invalid options.
 */
export function retryThenDeadLetter(options: RetryThenDeadLetterOptions): FailurePolicy {
  const { attempts, producer, topic, redact, ...backoff } = readOptions('retryThenDeadLetter', options, inPlaceReaders);
  const policy: FailurePolicy = async (failure) => {
    if (failure.attempt < attempts && !(failure.error instanceof UnprocessableError))
      return { outcome: 'retry', ...backoff };
    await moveTo(topic, failure, producer, redact);
    return { outcome: 'parked' };
  };
  return Object.assign(policy, { deadLetterTopic: topic, redact });
}

/** @deprecated Use {@link retryThenDeadLetter}. */
export const retryThenPark: typeof retryThenDeadLetter = retryThenDeadLetter;

export interface RetryTopicsThenDeadLetterOptions extends RedactOptions {
  /**
   * The retry topics for a message's first failure, its second, and so on: `[{ topic:
   * 'payments.retry-10s', afterMs: 10_000 }]`. They must exist, retain messages for longer than
   * `afterMs`, and be used by this group only. The consumer subscribes to them.
   */
  readonly delays: readonly RetryTopic[];
  /** The producer that writes to the retry and dead-letter topics. Use an idempotent one, so that each message is written once. */
  readonly producer: DeadLetterProducer;
  /** The dead-letter topic, for messages that also fail after the last delay. It must exist. */
  readonly topic: string;
}

/** @deprecated Use {@link RetryTopicsThenDeadLetterOptions}. */
export type DelayThenParkOptions = RetryTopicsThenDeadLetterOptions;

const retryTopicReaders: FieldReaders<Resolved<Omit<RetryTopicsThenDeadLetterOptions, 'redact'>> & RedactOptions> = {
  delays: (given, field) => {
    const delays = retryTopics(given, field);
    if (delays.length > 0) return delays;
    throw new ConfigError(`${field} is empty. List at least one retry topic, or use retryThenDeadLetter.`, [field]);
  },
  producer: withMethods('send'),
  topic: text,
  redact: redactor,
};

/**
 * A failure policy with retry topics and a dead-letter topic. A failed message
 * goes to each retry topic in turn and then to the dead-letter topic; an {@link UnprocessableError}
 * sends it there at once. Its partition continues as soon as the write is acknowledged, so later
 * messages overtake it: use this when throughput matters more than order.
 * @throws {ConfigError} for invalid options.
 */
export function retryTopicsThenDeadLetter(options: RetryTopicsThenDeadLetterOptions): FailurePolicy {
  const { delays, producer, topic, redact } = readOptions('retryTopicsThenDeadLetter', options, retryTopicReaders);
  if (delays.some((delay) => delay.topic === topic)) {
    throw new ConfigError(
      `Options topic and delays both name "${topic}", so dead-lettered messages would be retried. Use a separate dead-letter topic.`,
      ['topic', 'delays'],
    );
  }
  const policy: FailurePolicy = async (failure) => {
    const delay = failure.error instanceof UnprocessableError ? undefined : delays[failure.attempt - 1];
    if (delay !== undefined && !failure.delays.some((read) => read.topic === delay.topic)) {
      throw new ConfigError(
        `The consumer is not subscribed to retry topic "${delay.topic}". Copy the delays property of the retryTopicsThenDeadLetter policy to the function passed as onFailure.`,
        ['onFailure'],
      );
    }
    await moveTo(delay?.topic ?? topic, failure, producer, redact);
    return delay === undefined ? { outcome: 'parked' } : { outcome: 'delayed', afterMs: delay.afterMs };
  };
  return Object.assign(policy, { delays, deadLetterTopic: topic, redact });
}

/** @deprecated Use {@link retryTopicsThenDeadLetter}. */
export const delayThenPark: typeof retryTopicsThenDeadLetter = retryTopicsThenDeadLetter;
