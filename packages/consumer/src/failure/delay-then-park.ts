import { type FieldReaders, readOptions, text, withMethods } from '@sendonce/producer-core/option-reader';
import { ConfigError } from '@sendonce/producer-core/transport';
import { type DelayTopic, delayTopics } from '../model/delay-topic.ts';
import type { FailurePolicy } from '../model/failure-policy.ts';
import type { ParkingProducer } from '../model/moved-record.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import { moveTo } from './dead-letter-record.ts';

export interface DelayThenParkOptions {
  /**
   * Where a message goes after its first failure, after its second, and so on: `[{ topic: 'payments.retry-10s', afterMs: 10_000 }]`. The topics
   * must exist, keep messages for longer than that, and belong to this group alone. The consumer reads them, too.
   */
  readonly delays: readonly DelayTopic[];
  /** Writes messages there. An idempotent one, so that each is moved once. */
  readonly producer: ParkingProducer;
  /** The topic for what failed after the last delay, too. It must exist. */
  readonly topic: string;
}

const readers: FieldReaders<DelayThenParkOptions> = {
  delays: (given, field) => {
    const delays = delayTopics(given, field);
    if (delays.length > 0) return delays;
    throw new ConfigError(`${field} is empty: name a topic, or write retryThenPark.`, [field]);
  },
  producer: withMethods('send'),
  topic: text,
};

/**
 * Moves a message that failed to a delay topic, from which it is tried again later, and parks it after the last one; at once when it throws an
 * {@link UnprocessableError}. Its partition goes on as soon as that is acknowledged, so that later messages are handled before it: for where speed
 * counts and order doesn't.
 * @throws {ConfigError} for options that make no sense.
 */
export function delayThenPark(options: DelayThenParkOptions): FailurePolicy {
  const { delays, producer, topic } = readOptions('delayThenPark', options, readers);
  if (delays.some((delay) => delay.topic === topic)) {
    throw new ConfigError(`Options topic and delays both name "${topic}": what is parked there would be tried again.`, [
      'topic',
      'delays',
    ]);
  }
  const policy: FailurePolicy = async (failure) => {
    const delay = failure.error instanceof UnprocessableError ? undefined : delays[failure.attempt - 1];
    if (delay !== undefined && !failure.delays.some((read) => read.topic === delay.topic)) {
      throw new ConfigError(
        `Nobody would read "${delay.topic}": the function in onFailure needs the property delays of delayThenPark's.`,
        ['onFailure'],
      );
    }
    await moveTo(delay?.topic ?? topic, failure, producer);
    return delay === undefined ? { outcome: 'parked' } : { outcome: 'delayed', afterMs: delay.afterMs };
  };
  return Object.assign(policy, { delays });
}
