import type { LeaseStore } from '@sendonce/consumer-dedup';
import { ConfigError } from '@sendonce/foundation';
import type { KeyStore } from '../model/context.ts';
import type { ConsumeOptions } from './options.ts';

/** `store` is where the consumer keeps its keys, unless it has a `dedup.store`. @throws {ConfigError} if `onGiveUp` cannot be safe. */
export function checkGiveUp(options: ConsumeOptions, store: KeyStore): void {
  if (options.onGiveUp === undefined) return;
  const refuse = (why: string, other: keyof ConsumeOptions): never => {
    throw new ConfigError(`Option onGiveUp ${why}`, ['onGiveUp', other]);
  };
  if (options.handleBatch !== undefined)
    refuse('runs in place of handle, for one event. Replace handleBatch with handle.', 'handleBatch');
  if (options.onFailure !== undefined)
    refuse('cannot tell when onFailure gives an event up. Replace onFailure with deadLetterTopic.', 'onFailure');
  if (options.deadLetterTopic === undefined)
    refuse('needs a deadLetterTopic, for the events that it does not finish.', 'deadLetterTopic');
  if (Number(options.messagesPerTransaction) > 1)
    refuse('needs a transaction for each event. Remove messagesPerTransaction.', 'messagesPerTransaction');
  const own = options.dedup?.store as LeaseStore | undefined;
  if (own === undefined && store === 'none') {
    const remedy = 'Pass postgres or redis to createClient, and do not set dedup: false.';
    refuse(`needs deduplication, or a copy of the event could run handle after it. ${remedy}`, 'dedup');
  }
  if (own !== undefined && own.callLogs === undefined)
    refuse('needs a store that records calls. Use a redisStore as dedup.store.', 'dedup');
}
