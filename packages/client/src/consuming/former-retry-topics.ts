import { isRegExp } from 'node:util/types';
import type { RetryTopic } from '@sendonce/consumer';
import { matchesAny } from '@sendonce/consumer/internal';
import { type KafkaAccess, useOfRetryTopic } from '@sendonce/consumer/operations';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ConsumeOptions } from './options.ts';
import { retryTopicName, subscriptionOf } from './retry-topics.ts';

/** How many names one request looks up, so that the search passes a retry topic that somebody has deleted. */
const namesPerLookup = 3;
const existingCodes: readonly number[] = [protocolErrorCodes.NONE, protocolErrorCodes.LEADER_NOT_AVAILABLE];

/**
 * Finds the retry topics that an earlier deploy of the group wrote to. The consumer reads them, but sends nothing more there. It cannot add
 * a retry topic once it has started, so `health()` reports the events in one that is found only later.
 */
export class FormerRetryTopics {
  reasons: readonly string[] = [];
  readonly #options: ConsumeOptions;
  readonly #delays: readonly RetryTopic[];
  readonly #access: KafkaAccess;
  #found: readonly string[] = [];
  /** The topics that the consumer reads, or `null` until it starts. */
  #taken: readonly string[] | null = null;

  constructor(options: ConsumeOptions, delays: readonly RetryTopic[], access: KafkaAccess) {
    this.#options = options;
    this.#delays = delays;
    this.#access = access;
  }

  /** Returns the topics that have been found so far. Their delays are unknown, so they get the last one that remains. */
  take(): RetryTopic[] {
    this.#taken = this.#found;
    return this.#found.map((topic) => ({ topic, afterMs: this.#delays.at(-1)?.afterMs ?? 1 }));
  }

  /** Examines the topics that the consumer does not read. Returns whether any of them will still be unread. */
  async check(): Promise<boolean> {
    const { groupId } = this.#options;
    const subscription = subscriptionOf(this.#options);
    const reads = (topic: string): boolean =>
      subscription.includes(topic) || matchesAny(subscription.filter(isRegExp), topic);
    const known = [...subscription, ...this.#delays.map(({ topic }) => topic), ...(this.#taken ?? [])];
    known.push(this.#options.deadLetterTopic ?? this.#options.onFailure?.deadLetterTopic ?? '');
    const topics = (await this.#existing()).filter((topic) => !known.includes(topic));
    const uses = await Promise.all(topics.map((topic) => useOfRetryTopic(this.#access, topic, { groupId, reads })));
    const having = (...wanted: typeof uses): string[] => topics.filter((_, index) => wanted.includes(uses[index]!));
    const isStarting = this.#taken === null;
    if (isStarting) this.#found = having('waiting', 'drained');
    const unread = (topic: string, remedy: string): string =>
      `Events wait in the former retry topic "${topic}", which this consumer does not read. ${remedy}`;
    this.reasons = [
      ...(isStarting ? [] : having('waiting')).map((topic) => unread(topic, 'Restart the service to handle them.')),
      ...having('forbidden').map((topic) => unread(topic, 'Grant this user READ on it, and restart the service.')),
    ];
    return topics.length > (isStarting ? this.#found.length : 0);
  }

  async #existing(): Promise<string[]> {
    const found: string[] = [];
    for (let first = 0, count = this.#delays.length + namesPerLookup; ; first += count, count = namesPerLookup) {
      const names = Array.from({ length: count }, (_, index) => retryTopicName(this.#options.groupId, first + index));
      const { topics } = await this.#access.transport.metadata(names, { allowAutoTopicCreation: false });
      found.push(...topics.flatMap(({ topic, errorCode }) => (existingCodes.includes(errorCode) ? topic : [])));
      if (!names.slice(-namesPerLookup).some((name) => found.includes(name))) return found;
    }
  }
}
