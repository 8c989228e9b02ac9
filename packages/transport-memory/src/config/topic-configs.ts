import {
  boolean,
  type ConfigDefinition,
  type Configs,
  canonical,
  choice,
  double,
  findValueError,
  int,
  long,
  longMax,
  matching,
} from './config-definition.ts';

// What each config does in this broker:
// - `cleanup.policy`, `delete.retention.ms`, `min.cleanable.dirty.ratio`, `min.compaction.lag.ms`,
//   `max.compaction.lag.ms`: As in Kafka.
// - `retention.ms`, `retention.bytes`: Applied when a segment rolls, every five minutes, and on `enforceRetention()`.
// - `segment.bytes`, `segment.ms`: As in Kafka, but segments default to 16 MiB or a quarter of `retention.bytes`.
// - `max.message.bytes`, `min.insync.replicas`, `unclean.leader.election.enable`, `message.timestamp.*`: As in Kafka.
// - `compression.*`: Only stored: a batch keeps its producer's codec.
// - `flush.*`, `index.interval.bytes`, `segment.index.bytes`, `segment.jitter.ms`, `file.delete.delay.ms`,
//   `preallocate`, `*.throttled.replicas`, `local.retention.*`, `remote.*`: Only stored. `remote.storage.enable=true`
//   is rejected.
//
// The broker configs that supply topic defaults, such as `log.retention.ms`, take effect for one broker or for all. So
// do `log.cleaner.backoff.ms` and `producer.id.expiration.ms`. Other dynamic broker configs are only stored. Read-only
// ones show the cluster's options.

/** A topic config, and the broker config that supplies its default. */
export interface TopicConfigDefinition extends ConfigDefinition {
  readonly synonym: string | undefined;
}

const hourMs = 60 * 60 * 1000;
/** Smaller than Kafka's 1 GiB, since retention and compaction free memory a segment at a time. */
export const defaultSegmentBytes = 16 * 1024 * 1024;

const throttledReplicas = matching(
  { type: 'list', default: '' },
  /^(\*|(\d+:\d+)?(,(\d+:\d+)?)*)$/,
  (name) =>
    `${name} must be the literal '*' or a list of replicas in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],...`,
);

const table: Readonly<Record<string, readonly [definition: ConfigDefinition, synonym?: string]>> = {
  'cleanup.policy': [choice('list', 'delete', ['compact', 'delete']), 'log.cleanup.policy'],
  'compression.gzip.level': [
    matching(int(-1), /^(-1|[1-9])$/, () => 'Value must be between 1 and 9 or equal to -1'),
    'compression.gzip.level',
  ],
  'compression.lz4.level': [int(9, 1, 17), 'compression.lz4.level'],
  'compression.type': [
    choice('string', 'producer', ['uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer']),
    'compression.type',
  ],
  'compression.zstd.level': [int(3, -131_072, 22), 'compression.zstd.level'],
  'delete.retention.ms': [long(24 * hourMs, 0), 'log.cleaner.delete.retention.ms'],
  'file.delete.delay.ms': [long(60_000, 0), 'log.segment.delete.delay.ms'],
  'flush.messages': [long(longMax, 1), 'log.flush.interval.messages'],
  'flush.ms': [long(longMax, 0), 'log.flush.interval.ms'],
  'follower.replication.throttled.replicas': [throttledReplicas],
  'index.interval.bytes': [int(4_096, 0), 'log.index.interval.bytes'],
  'leader.replication.throttled.replicas': [throttledReplicas],
  'local.retention.bytes': [long(-2, -2), 'log.local.retention.bytes'],
  'local.retention.ms': [long(-2, -2), 'log.local.retention.ms'],
  'max.compaction.lag.ms': [long(longMax, 1), 'log.cleaner.max.compaction.lag.ms'],
  'max.message.bytes': [int(1_048_588, 0), 'message.max.bytes'],
  'message.timestamp.after.max.ms': [long(hourMs, 0), 'log.message.timestamp.after.max.ms'],
  'message.timestamp.before.max.ms': [long(longMax, 0), 'log.message.timestamp.before.max.ms'],
  'message.timestamp.type': [
    choice('string', 'CreateTime', ['CreateTime', 'LogAppendTime']),
    'log.message.timestamp.type',
  ],
  'min.cleanable.dirty.ratio': [double(0.5, 0, 1), 'log.cleaner.min.cleanable.ratio'],
  'min.compaction.lag.ms': [long(0, 0), 'log.cleaner.min.compaction.lag.ms'],
  'min.insync.replicas': [int(1, 1), 'min.insync.replicas'],
  preallocate: [boolean(false), 'log.preallocate'],
  'remote.log.copy.disable': [boolean(false)],
  'remote.log.delete.on.disable': [boolean(false)],
  'remote.storage.enable': [
    {
      ...boolean(false),
      check: (value) =>
        value === 'true'
          ? 'Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.'
          : null,
    },
  ],
  'retention.bytes': [long(-1), 'log.retention.bytes'],
  'retention.ms': [long(7 * 24 * hourMs, -1), 'log.retention.ms'],
  'segment.bytes': [int(defaultSegmentBytes, 1024 * 1024), 'log.segment.bytes'],
  'segment.index.bytes': [int(10 * 1024 * 1024, 4), 'log.index.size.max.bytes'],
  'segment.jitter.ms': [long(0, 0), 'log.roll.jitter.ms'],
  'segment.ms': [long(7 * 24 * hourMs, 1), 'log.roll.ms'],
  'unclean.leader.election.enable': [boolean(false), 'unclean.leader.election.enable'],
};

/** Kafka 4.1's topic configs. */
export const topicConfigs: ReadonlyMap<string, TopicConfigDefinition> = new Map(
  Object.entries(table).map(([name, [definition, synonym]]) => [name, { ...definition, synonym }]),
);

/** A topic that no Kafka client created keeps its records unless configured otherwise, so that a test can read all that it has sent. */
export const unlimitedDefaults: Configs = new Map([['retention.ms', '-1']]);

/**
 * Validates a topic's configs; returns Kafka's error message or null. Values that are as in `before` pass, because the
 * `segmentBytes` option allows smaller segments than Kafka does.
 */
export function findTopicConfigError(configs: Configs, before?: Configs): string | null {
  for (const [name, value] of configs) {
    const definition = topicConfigs.get(name);
    if (definition === undefined) return `Unknown topic config name: ${name}`;
    const error = before?.get(name) === value ? null : findValueError(name, definition, value);
    if (error !== null) return error;
  }
  const [min, max] = ['min.compaction.lag.ms', 'max.compaction.lag.ms'].map((name) => {
    const definition = topicConfigs.get(name)!;
    return BigInt(canonical(definition, configs.get(name) ?? definition.default!)!);
  });
  return min! > max!
    ? `conflict topic config setting min.compaction.lag.ms (${min}) > max.compaction.lag.ms (${max})`
    : null;
}
