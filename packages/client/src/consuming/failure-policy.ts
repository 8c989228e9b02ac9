import {
  type FailurePolicy,
  type RetryTopic,
  retryForever,
  retryThenDeadLetter,
  retryTopicsThenDeadLetter,
} from '@sendonce/consumer';
import type { Producer } from '@sendonce/producer-core';
import type { ConsumeOptions } from './options.ts';

/**
 * Returns the consumer's failure policy, whichever options describe it. Guarantees depend on this policy and not on those options, so that
 * `deadLetterTopic` and an equivalent `onFailure` behave alike.
 */
export function failurePolicyOf(
  { onFailure, deadLetterTopic: topic, attempts, holdKeys, redact }: ConsumeOptions,
  delays: readonly RetryTopic[],
  producer: Producer,
): ConsumeOptions['onFailure'] {
  if (topic !== undefined) {
    return delays.length > 0
      ? retryTopicsThenDeadLetter({ producer, topic, redact, delays })
      : retryThenDeadLetter({ producer, topic, redact, attempts: holdKeys ? Number.MAX_SAFE_INTEGER : attempts });
  }
  if (redact === undefined) return onFailure;
  const retry: FailurePolicy = (failure) => retryForever(failure);
  return Object.assign(retry, { redact });
}
