import { refuseWrite } from '../settings/read-only.ts';
import type { ConsumeOptions } from './options.ts';

/**
 * Refuses the options that move failed messages to another topic, which would otherwise fail only at the first such message. Retry topics
 * need no check of their own, since `retryDelaysMs` needs a `deadLetterTopic`.
 * @throws {ConfigError}
 */
export function refuseMoves({ deadLetterTopic, onFailure }: ConsumeOptions): void {
  if (deadLetterTopic !== undefined)
    refuseWrite('deadLetterTopic', 'Remove it to retry failed events in place', ['deadLetterTopic']);
  if (onFailure?.deadLetterTopic !== undefined || onFailure?.delays?.length)
    refuseWrite('An onFailure policy with a dead-letter or retry topic', 'Let it retry or skip', ['onFailure']);
}
