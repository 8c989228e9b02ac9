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
import type { ParkingProducer } from '../model/moved-record.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import { retryBackoff } from '../time/backoff.ts';
import { moveTo } from './dead-letter-record.ts';

export interface RetryThenParkOptions extends RetryBackoff {
  /** How often a message is tried before it is parked. Default 10: with the default pauses that takes 50 s, so that a restart of what it needs parks nothing. */
  readonly attempts?: number | undefined;
  /** Writes it there. An idempotent one, so that it is parked once. */
  readonly producer: ParkingProducer;
  /** The topic for what could not be handled. It must exist. */
  readonly topic: string;
}

const readers: FieldReaders<Resolved<RetryThenParkOptions>> = {
  attempts: wholeNumber(10, { min: 1 }),
  retryBackoffMs: duration(retryBackoff.firstMs),
  retryBackoffMaxMs: duration(retryBackoff.longestMs),
  producer: withMethods('send'),
  topic: text,
};

/**
 * Tries a message `attempts` times in place, one that throws an {@link UnprocessableError} once, and then writes it to another topic, with
 * headers that say where it came from and why. Its partition goes on once that is acknowledged; while it isn't, it waits.
 * @throws {ConfigError} for options that make no sense.
 */
export function retryThenPark(options: RetryThenParkOptions): FailurePolicy {
  const { attempts, producer, topic, ...backoff } = readOptions('retryThenPark', options, readers);
  return async (failure) => {
    if (failure.attempt < attempts && !(failure.error instanceof UnprocessableError))
      return { outcome: 'retry', ...backoff };
    await moveTo(topic, failure, producer);
    return { outcome: 'parked' };
  };
}
