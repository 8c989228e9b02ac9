import {
  duration,
  type FieldReaders,
  type Resolved,
  readOptions,
  text,
  wholeNumber,
  withMethods,
} from '@sendonce/producer-core/option-reader';
import type { FailurePolicy, RetryBackoff } from '../model/failure-policy.ts';
import type { DeadLetterProducer } from '../model/moved-record.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import { retryBackoff } from '../time/backoff.ts';
import { moveTo } from './move.ts';
import { type RedactOptions, redactor } from './reason.ts';

export interface RetryThenDeadLetterOptions extends RetryBackoff, RedactOptions {
  /**
   * Attempts before a message is dead-lettered. With the default backoff, 10 attempts take 50 s,
   * which outlasts a restart of a dependency.
   * @defaultValue `10`
   */
  readonly attempts?: number | undefined;
  /**
   * Writes to the dead-letter topic. Use an idempotent producer, so that each message is written
   * once.
   */
  readonly producer: DeadLetterProducer;
  /** The dead-letter topic. It must exist. */
  readonly topic: string;
}

/** @deprecated Use {@link RetryThenDeadLetterOptions}. */
export type RetryThenParkOptions = RetryThenDeadLetterOptions;

const readers: FieldReaders<Resolved<Omit<RetryThenDeadLetterOptions, 'redact'>> & RedactOptions> = {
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
  const { attempts, producer, topic, redact, ...backoff } = readOptions('retryThenDeadLetter', options, readers);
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
