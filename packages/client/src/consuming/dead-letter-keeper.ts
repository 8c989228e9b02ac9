// A dead letter is the only copy of its event that will still be handled, so it must stay until it is replayed or discarded. A limit that
// its topic merely inherits from the broker is lifted. One that is set on the topic is somebody's choice, and stays. Whatever limit
// remains, `health()` reports the open dead letters that it threatens.

import { Admin } from '@sendonce/consumer/internal';
import { type KafkaAccess, OldLetters, resolutionsTopicOf } from '@sendonce/consumer/operations';
import { type ErrorCode, fieldOf, reasonOf } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import type { TopicOptions } from '@sendonce/producer-core';
import { readSettings, type TopicPlan } from '@sendonce/producer-core/internal';
import { deletingSettings, keepingAll, limitOf, listed, weekMs } from '../kafka/retention.ts';
import type { Log } from '../model/log.ts';
import type { ConsumeOptions } from './options.ts';
import { sizeLimitFor } from './retry-topics.ts';

export type EnsureTopics = (names: readonly string[], plan: TopicPlan) => Promise<void>;
/** The settings that let Kafka delete dead letters, or `null` if this user may not read the settings. */
type Limits = ReadonlyMap<string, string | null> | null;

export class DeadLetterKeeper {
  /** Why `health()` must warn, or `null`. */
  reason: string | null = null;
  readonly #topic: string;
  readonly #access: KafkaAccess;
  readonly #ensureTopics: EnsureTopics;
  readonly #log: Log;
  readonly #oldLetters: OldLetters;

  constructor(topic: string, access: KafkaAccess, ensureTopics: EnsureTopics, log: Log) {
    this.#topic = topic;
    this.#access = access;
    this.#ensureTopics = ensureTopics;
    this.#log = log;
    this.#oldLetters = new OldLetters(access, topic);
  }

  /** Creates the topic if it is missing, and lifts its inherited limits, as far as Kafka allows. Returns the limits that remain. */
  async keep(subscriber: ConsumeOptions): Promise<Limits> {
    const { transport } = this.#access;
    const topic = this.#topic;
    if (await this.#isMissing(transport)) await this.#create(subscriber);
    const settings = await readSettings(transport, topic, Object.keys(keepingAll));
    if (settings.size === 0) return null;
    const limits = new Map<string, string | null>();
    // Each setting has its own request, since a hosted service may refuse only one of them.
    for (const { name, value, isOwn } of deletingSettings(settings)) {
      const lifted = keepingAll[name]!;
      if (!isOwn && (await Admin.at(transport).setTopicConfigs(topic, { [name]: lifted })) === protocolErrorCodes.NONE)
        this.#log(`Set ${name}=${lifted} on topic "${topic}", so that it keeps its dead letters.`, { topic });
      else limits.set(name, value);
    }
    return limits;
  }

  /** Updates `reason`. Returns how soon that must be done again, for the warning to come in time. */
  async check(limits: Limits): Promise<number> {
    const retentionMs = limits === null ? weekMs : limitOf(limits.get('retention.ms') ?? '-1');
    const noticeMs = Math.min(retentionMs / 2, weekMs);
    // A size limit or compaction can delete a dead letter of any age.
    const isAgeOnly = limits === null || (limits.size === 1 && limits.has('retention.ms'));
    const nowMs = this.#access.runtime.wallClockMs();
    // If the settings are unknown, a dead letter that has outlived Kafka's default retention is taken to be kept.
    const fromMs = limits === null ? nowMs - weekMs : 0;
    const toMs = isAgeOnly ? nowMs - retentionMs + noticeMs : nowMs + 1;
    const state = limits?.size === 0 ? 'none' : await this.#oldLetters.between(fromMs, toMs);
    this.reason = state === 'none' ? null : expiryReason(this.#topic, limits, state === 'open');
    return noticeMs / 4;
  }

  async #isMissing(transport: ProtocolTransport): Promise<boolean> {
    const { topics } = await transport.metadata([this.#topic], { allowAutoTopicCreation: false });
    return topics[0]?.errorCode === protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
  }

  async #create(subscriber: ConsumeOptions): Promise<void> {
    const topic = this.#topic;
    // The plan runs after the application's own `ensureTopics` calls, which may create the topic with a retention of their choice.
    const create = (config: TopicOptions['config']): Promise<void> =>
      this.#ensureTopics([topic], async (transport) =>
        (await this.#isMissing(transport))
          ? { [topic]: { config: { ...config, ...(await sizeLimitFor(subscriber, transport)) } } }
          : {},
      );
    // A hosted service may refuse an unlimited retention.
    await create({ 'retention.ms': -1 })
      .catch((error: unknown) => (isRefusal(error) ? create({}) : Promise.reject(error)))
      .catch((error: unknown) => (isRefusal(error) ? this.#log(reasonOf(error), { topic }) : Promise.reject(error)));
  }
}

const isRefusal = (error: unknown): boolean => fieldOf(error, 'code') === ('TOPIC_NOT_CREATED' satisfies ErrorCode);

function expiryReason(topic: string, limits: Limits, isKnownOpen: boolean): string {
  const letters = isKnownOpen ? 'open dead letters' : 'dead letters that may be open';
  const cause = limits === null ? "if it has Kafka's default retention" : `because of ${listed(limits)}`;
  const lifted = listed([...(limits?.keys() ?? ['retention.ms'])].map((name) => [name, keepingAll[name]!]));
  const grants = [
    ...(limits === null ? ['DESCRIBE_CONFIGS on it'] : []),
    ...(isKnownOpen
      ? []
      : [`READ on it and on "${resolutionsTopicOf(topic)}", and DESCRIBE on group "${topic}.return"`]),
  ];
  const toKnow = grants.length === 0 ? '' : ` To know for certain, this user needs ${grants.join(', ')}.`;
  return `Topic "${topic}" has ${letters}, which Kafka may soon delete ${cause}. Replay or discard them, or set ${lifted}.${toKnow}`;
}
