import { ConfigError, isTopicName } from '@sendonce/foundation';
import { fail, isPlainObject, optional, readOptions, wholeNumber } from '@sendonce/foundation/option-reader';
import { maxPartitions } from '@sendonce/kafka-protocol/transport';

/** The options of each topic in `ensureTopics`. */
export interface TopicOptions {
  /**
   * The number of partitions. It limits how many consumers of a group can share the topic.
   * @defaultValue the broker's `num.partitions`
   */
  readonly partitions?: number | undefined;
  /**
   * How many brokers store each partition.
   * @defaultValue `3` if the cluster allows it, or the broker's `default.replication.factor` if that is higher
   */
  readonly replicationFactor?: number | undefined;
  /**
   * Kafka's topic settings, such as `{ 'retention.ms': 86_400_000 }`.
   * @defaultValue the broker's defaults, but a `min.insync.replicas` of at least 2 with three or more replicas
   */
  readonly config?: Readonly<Record<string, string | number | boolean>> | undefined;
}

/** The options of each topic, by topic name. */
export type Topics = Readonly<Record<string, TopicOptions>>;

/** @throws {ConfigError} */
export function readTopics(given: unknown): Topics {
  if (!isPlainObject(given)) fail('topics', 'an object such as { orders: { partitions: 6 } }', given);
  const entries = Object.entries(given as Topics).map(([name, options]) => {
    if (!isTopicName(name)) {
      const problem = `${JSON.stringify(name)} is not a topic name: use at most 249 letters, digits, ".", "_" and "-".`;
      throw new ConfigError(problem, ['topics']);
    }
    const read = readOptions<TopicOptions>(`Topic ${name}`, options, {
      partitions: optional(wholeNumber(undefined, { min: 1, max: maxPartitions })),
      replicationFactor: optional(wholeNumber(undefined, { min: 1, max: 32_767 })),
      config: optional((config, field) =>
        isPlainObject(config) ? (config as TopicOptions['config']) : fail(field, 'an object of settings', config),
      ),
    });
    return [name, read] as const;
  });
  return Object.fromEntries(entries);
}
