/**
 * A message without its topic could be mistaken for another topic's event, so its handler never runs. Its key is still looked up, since
 * earlier releases have handled such messages, and their repeats must stay duplicates.
 */
import { DedupConfigError } from '../model/errors.ts';
import { type ConsumedMessage, sourceOf, type TopicPartition } from '../model/message.ts';
import type { Outcome } from '../model/outcome.ts';
import type { JobHandler } from './runner.ts';

const refusal =
  "scope: is 'topic', but the message was passed without its topic, so it could be mistaken for another topic's event. Pass { topic, partition } with the message, or set scope: 'namespace' if keys are unique across topics";

type Invoke<M, R, Context> = JobHandler<M, R, Context>['invoke'];

/** Wraps a job's handler so that it fails for a message without a topic. */
export function requiringTopics<M extends ConsumedMessage, R, Context>(
  invoke: Invoke<M, R, Context>,
  at: TopicPartition | undefined,
): Invoke<M, R, Context> {
  return (messages, context) =>
    messages.some((message) => sourceOf(message, at).topic === null)
      ? Promise.reject(new DedupConfigError(refusal, ['scope']))
      : invoke(messages, context);
}

/** Reports that failure as one of the configuration, and not of the handler. */
export function blamingConfig<R>(outcome: Outcome<R>): Outcome<R> {
  const isRefused = outcome.status === 'failed' && Object(outcome.error).message === refusal;
  return isRefused ? { ...outcome, reason: 'config' } : outcome;
}
