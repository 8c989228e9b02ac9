/** kafkajs's rules for an error that a handler throws. */

import type { NotYetError } from '@sendonce/consumer';
import { notYetIn } from '@sendonce/consumer/internal';
import type { ErrorCode } from '@sendonce/foundation';
import { lastCauseOf } from '../errors.ts';
import { errors } from '../original.ts';
import type { RetryPolicy } from './config.ts';

/** The error that stops a consumer. */
export interface Crash extends Error {
  readonly retriable?: boolean;
  readonly retryCount?: number;
  readonly retryTime?: number;
}

const programmingErrors: readonly string[] = ['RangeError', 'ReferenceError', 'SyntaxError', 'TypeError'];
const rebalanceErrors: readonly unknown[] = ['REBALANCE_IN_PROGRESS', 'ILLEGAL_GENERATION', 'UNKNOWN_MEMBER_ID'];

export function toError(thrown: unknown): Crash {
  return typeof thrown === 'object' && thrown !== null ? (thrown as Error) : new Error(String(thrown));
}

/** Returns the `NotYetError` that a handler has thrown, also through the adapters of `@sendonce/consumer-dedup`. It is no failure. */
export function waitIn(error: Error): NotYetError | null {
  const isOfAdapter = Reflect.get(error, 'code') === ('PARTITION_BLOCKED' satisfies ErrorCode);
  return notYetIn(isOfAdapter ? error.cause : error);
}

/** The backoff after `retryCount` retries. */
export function retryTimeOf(policy: RetryPolicy, retryCount: number): number {
  const { initialRetryTime, multiplier, maxRetryTime, factor } = policy;
  const jitter = 1 + factor * (2 * Math.random() - 1);
  return Math.ceil(Math.min(initialRetryTime * multiplier ** retryCount * jitter, maxRetryTime));
}

export function asNonRetriable(error: Error): Crash {
  // kafkajs declares this constructor without its second parameter.
  return Reflect.construct(errors.KafkaJSNonRetriableError, [error, { cause: error.cause || error }]);
}

/** A handler's own commit may learn of a rebalance before the next heartbeat does. That is no reason to crash. */
export function isRebalance(error: Error): boolean {
  return [error, error.cause].some((each) => rebalanceErrors.includes(Reflect.get(Object(each), 'type')));
}

/** `null` if the message is to be retried. */
export function crashFor(error: Crash, policy: RetryPolicy, retryCount: number, retryTime: number): Crash | null {
  if (error.retriable === false || programmingErrors.includes(error.name)) return asNonRetriable(error);
  return retryCount < policy.retries
    ? null
    : new errors.KafkaJSNumberOfRetriesExceeded(error, { retryCount, retryTime });
}

export function isRestartable(crash: Crash): boolean {
  return crash.name === 'KafkaJSNumberOfRetriesExceeded' || lastCauseOf(crash).retriable === true;
}
