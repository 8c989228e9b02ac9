import { brokerConfigs, dynamicBrokerConfigs, staticBrokerConfigs } from './broker-configs.ts';
import { type ConfigDefinition, type Configs, canonical, itemsOf } from './config-definition.ts';
import type { ClusterSettings, Topic } from './options.ts';
import { defaultSegmentBytes, topicConfigs } from './topic-configs.ts';

/** Kafka's IDs for where a value comes from. */
const sources = { topic: 1, broker: 2, allBrokers: 3, static: 4, default: 5 } as const;

export interface ConfigValue {
  readonly name: string;
  readonly value: string | null;
  readonly source: number;
}

export interface DescribedConfig extends ConfigValue {
  /** `unknown` for a broker config that Kafka does not define. */
  readonly type: ConfigDefinition['type'];
  readonly isReadOnly: boolean;
  /** Every level that has a value, the effective one first. */
  readonly synonyms: readonly ConfigValue[];
}

/** The configs that change how a replica behaves. A limit is `Infinity` if there is none. */
export interface LogConfig {
  readonly isCompacted: boolean;
  /** Whether `cleanup.policy` includes `delete`. */
  readonly isDeletable: boolean;
  readonly segmentBytes: number;
  readonly segmentMs: number;
  readonly retentionBytes: number;
  readonly retentionMs: number;
  readonly deleteRetentionMs: number;
  readonly minCompactionLagMs: number;
  readonly maxCompactionLagMs: number;
  readonly minCleanableDirtyRatio: number;
  readonly cleanerBackoffMs: number;
  readonly maxMessageBytes: number;
  readonly minInsyncReplicas: number;
  readonly timestampType: 'CreateTime' | 'LogAppendTime';
  readonly timestampBeforeMaxMs: number;
  readonly timestampAfterMaxMs: number;
  readonly allowsUncleanElection: boolean;
  readonly producerIdExpirationMs: number;
}

type TopicLevels = Pick<Topic, 'configs' | 'defaults'>;

const valueIn = (configs: Configs, name: string, source: number): ConfigValue[] =>
  configs.has(name) ? [{ name, value: configs.get(name)!, source }] : [];

const byDefault = (name: string, value: string | null): ConfigValue[] =>
  value === null ? [] : [{ name, value, source: sources.default }];

/** The brokers' configs, and the precedence of Kafka's levels: topic, broker, all brokers, static, default. */
export class ClusterConfigs {
  readonly #static = new Map<number, Configs>();
  /** By broker ID; null for the default of all brokers. */
  readonly #dynamic = new Map<number | null, Configs>();

  constructor(settings: ClusterSettings) {
    for (let brokerId = 1; brokerId <= settings.brokers; brokerId++)
      this.#static.set(brokerId, staticBrokerConfigs(settings, brokerId));
  }

  dynamicOf(brokerId: number | null): Configs {
    return this.#dynamic.get(brokerId) ?? new Map();
  }

  setDynamic(brokerId: number | null, configs: Configs): void {
    this.#dynamic.set(brokerId, configs);
  }

  /** All of a broker's configs or, with null, only the dynamic defaults of all brokers. */
  describeBroker(brokerId: number | null): DescribedConfig[] {
    const names = new Set(this.dynamicOf(null).keys());
    if (brokerId !== null)
      for (const name of [...brokerConfigs.keys(), ...this.dynamicOf(brokerId).keys()]) names.add(name);
    return [...names].sort().map((name) => this.#brokerConfig(name, brokerId));
  }

  /** A topic's configs as they apply on one broker. */
  describeTopic(topic: TopicLevels, brokerId: number): DescribedConfig[] {
    return [...topicConfigs.keys()].map((name) => this.#topicConfig(name, topic, brokerId));
  }

  logConfig(topic: TopicLevels, brokerId: number): LogConfig {
    const text = (name: string): string => this.#topicConfig(name, topic, brokerId).value!;
    const limit = (name: string): number => {
      const value = Number(text(name));
      return value < 0 || value > Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : value;
    };
    const policies = itemsOf(text('cleanup.policy'));
    const isCompacted = policies.includes('compact');
    const maxCompactionLagMs = limit('max.compaction.lag.ms');
    return {
      isCompacted,
      isDeletable: policies.includes('delete'),
      segmentBytes: limit('segment.bytes'),
      // The active segment is never compacted, so it must roll within the maximum lag.
      segmentMs: isCompacted ? Math.min(limit('segment.ms'), maxCompactionLagMs) : limit('segment.ms'),
      retentionBytes: limit('retention.bytes'),
      retentionMs: limit('retention.ms'),
      deleteRetentionMs: limit('delete.retention.ms'),
      minCompactionLagMs: limit('min.compaction.lag.ms'),
      maxCompactionLagMs,
      minCleanableDirtyRatio: limit('min.cleanable.dirty.ratio'),
      cleanerBackoffMs: Number(this.#brokerConfig('log.cleaner.backoff.ms', brokerId).value),
      maxMessageBytes: limit('max.message.bytes'),
      minInsyncReplicas: limit('min.insync.replicas'),
      timestampType: text('message.timestamp.type') === 'LogAppendTime' ? 'LogAppendTime' : 'CreateTime',
      timestampBeforeMaxMs: limit('message.timestamp.before.max.ms'),
      timestampAfterMaxMs: limit('message.timestamp.after.max.ms'),
      allowsUncleanElection: text('unclean.leader.election.enable') === 'true',
      producerIdExpirationMs: Number(this.#brokerConfig('producer.id.expiration.ms', brokerId).value),
    };
  }

  /** The values that were set for a broker config, in order of precedence. */
  #brokerValues(name: string, brokerId: number | null): ConfigValue[] {
    const forAll = valueIn(this.dynamicOf(null), name, sources.allBrokers);
    if (brokerId === null) return forAll;
    return [
      ...valueIn(this.dynamicOf(brokerId), name, sources.broker),
      ...forAll,
      ...valueIn(this.#static.get(brokerId)!, name, sources.static),
    ];
  }

  #brokerConfig(name: string, brokerId: number | null): DescribedConfig {
    const definition = brokerConfigs.get(name);
    const values = this.#brokerValues(name, brokerId);
    if (definition !== undefined) {
      const synonyms = [...values, ...byDefault(name, definition.default)];
      return { ...described(name, definition, synonyms), isReadOnly: !dynamicBrokerConfigs.has(name) };
    }
    // An unknown config may be a plug-in's password, so Kafka hides its value.
    const hidden = values.map((each) => ({ ...each, value: null }));
    return { ...hidden[0]!, type: 'unknown', isReadOnly: true, synonyms: hidden };
  }

  #topicConfig(name: string, topic: TopicLevels, brokerId: number): DescribedConfig {
    const { synonym, ...definition } = topicConfigs.get(name)!;
    const fallback =
      name === 'segment.bytes'
        ? this.#defaultSegmentBytes(topic, brokerId)
        : (topic.defaults.get(name) ?? definition.default);
    const inherited =
      synonym === undefined
        ? []
        : [
            ...this.#brokerValues(synonym, brokerId),
            ...byDefault(synonym, brokerConfigs.get(synonym)!.default && fallback),
          ];
    return described(name, { ...definition, default: fallback }, [
      ...valueIn(topic.configs, name, sources.topic),
      ...inherited,
    ]);
  }

  /** Retention deletes whole segments, so a large one would defeat a small limit. */
  #defaultSegmentBytes(topic: TopicLevels, brokerId: number): string {
    const retentionBytes = Number(this.#topicConfig('retention.bytes', topic, brokerId).value);
    const quarter = retentionBytes < 0 ? defaultSegmentBytes : Math.max(1, Math.floor(retentionBytes / 4));
    return String(Math.min(defaultSegmentBytes, quarter));
  }
}

function described(name: string, definition: ConfigDefinition, synonyms: readonly ConfigValue[]): DescribedConfig {
  const { value, source } = synonyms[0] ?? { value: definition.default, source: sources.default };
  // An option such as `segmentBytes` may exceed the range of its config's type.
  const shown = value === null ? null : (canonical(definition, value) ?? value);
  return { name, value: shown, source, type: definition.type, isReadOnly: false, synonyms };
}
