import {
  boolean,
  type ConfigDefinition,
  type Configs,
  double,
  findValueError,
  int,
  int32Max,
  long,
  longMax,
} from './config-definition.ts';
import { offsetsPartitions } from './internal-topics.ts';
import type { ClusterSettings } from './options.ts';
import { topicConfigs } from './topic-configs.ts';

/** These have no default in Kafka, where a config in hours or another fallback applies. */
const withoutDefault = ['log.flush.interval.ms', 'log.retention.ms', 'log.roll.jitter.ms', 'log.roll.ms'];

/** The broker configs that can be changed at run time. */
export const dynamicBrokerConfigs: ReadonlyMap<string, ConfigDefinition> = new Map([
  ...[...topicConfigs.values()].flatMap(({ synonym, ...definition }): [string, ConfigDefinition][] =>
    synonym === undefined
      ? []
      : [[synonym, withoutDefault.includes(synonym) ? { ...definition, default: null } : definition]],
  ),
  ...Object.entries({
    'background.threads': int(10, 1),
    'log.cleaner.backoff.ms': long(15_000, 0),
    'log.cleaner.dedupe.buffer.size': long(134_217_728),
    'log.cleaner.io.buffer.load.factor': double(0.9),
    'log.cleaner.io.buffer.size': int(524_288, 0),
    'log.cleaner.threads': int(1, 0),
    'max.connection.creation.rate': int(int32Max, 0),
    'max.connections': int(int32Max, 0),
    'max.connections.per.ip': int(int32Max, 0),
    'num.io.threads': int(8, 1),
    'num.network.threads': int(3, 1),
    'num.recovery.threads.per.data.dir': int(2, 1),
    'num.replica.fetchers': int(1),
    'producer.id.expiration.ms': int(86_400_000, 1),
    'transaction.partition.verification.enable': boolean(true),
  }),
]);

/** Also dynamic, but Kafka describes them like unknown configs. */
const throttles = [
  'follower.replication.throttled.rate',
  'leader.replication.throttled.rate',
  'replica.alter.log.dirs.io.max.bytes.per.second',
];

const dynamicDefinition = (name: string): ConfigDefinition | undefined =>
  throttles.includes(name) ? long(longMax, 0) : dynamicBrokerConfigs.get(name);

/** The interval between checks of `retention.ms`. */
export const retentionCheckMs = 300_000;

/** The broker configs that are fixed at start-up, with Kafka's defaults. */
export const readOnlyBrokerConfigs: ReadonlyMap<string, ConfigDefinition> = new Map(
  Object.entries<ConfigDefinition>({
    'auto.create.topics.enable': boolean(true),
    'broker.id': int(-1),
    'broker.rack': { type: 'string', default: null },
    'broker.session.timeout.ms': int(9_000),
    'default.replication.factor': int(1),
    'delete.topic.enable': boolean(true),
    'group.max.session.timeout.ms': int(1_800_000),
    'group.min.session.timeout.ms': int(6_000),
    'log.retention.check.interval.ms': long(retentionCheckMs),
    'log.retention.hours': int(168),
    'max.incremental.fetch.session.cache.slots': int(1_000),
    'node.id': int(-1),
    'num.partitions': int(1),
    'offsets.retention.minutes': int(10_080),
    'offsets.topic.num.partitions': int(50),
    'producer.id.expiration.check.interval.ms': int(600_000),
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': int(10_000),
    'transaction.max.timeout.ms': int(900_000),
    'transactional.id.expiration.ms': int(604_800_000),
  }),
);

export const brokerConfigs: ReadonlyMap<string, ConfigDefinition> = new Map([
  ...dynamicBrokerConfigs,
  ...readOnlyBrokerConfigs,
]);

/** The prefixes of Kafka's other read-only configs, which this broker does not describe. */
const otherReadOnly =
  /^(add\.partitions|advertised|authorizer|auto|broker|connections?|controlled|controller|delegation|fetch|group|inter|log\.dirs?|log\.cleaner\.enable|log\.\w+(\.jitter)?\.(hours|minutes)|metadata|metrics|offsets?|process|queued|quota|replica|request|security|share|socket|transaction)(\.|$)/;

/** A broker's `server.properties`: the cluster's options, where they differ from the defaults. */
export function staticBrokerConfigs(settings: ClusterSettings, brokerId: number): Configs {
  const values = {
    'auto.create.topics.enable': settings.autoCreateTopics,
    'broker.id': brokerId,
    ...(brokerId <= settings.racks.length && { 'broker.rack': settings.racks[brokerId - 1] }),
    'broker.session.timeout.ms': settings.sessionTimeoutMs,
    'group.max.session.timeout.ms': settings.groupMaxSessionTimeoutMs,
    'group.min.session.timeout.ms': settings.groupMinSessionTimeoutMs,
    'log.retention.bytes': Number.isFinite(settings.retentionBytes) ? settings.retentionBytes : -1,
    'max.incremental.fetch.session.cache.slots': settings.fetchSessionSlots,
    'message.max.bytes': settings.maxMessageBytes,
    'node.id': brokerId,
    'offsets.retention.minutes': Math.ceil(settings.offsetsRetentionMs / 60_000),
    'offsets.topic.num.partitions': offsetsPartitions,
    'producer.id.expiration.check.interval.ms': settings.producerIdExpirationCheckMs,
    'producer.id.expiration.ms': settings.producerIdExpirationMs,
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': settings.transactionTimeoutCheckMs,
    'transaction.max.timeout.ms': settings.transactionMaxTimeoutMs,
    'transactional.id.expiration.ms': settings.transactionalIdExpirationMs,
  };
  const texts = Object.entries(values).map(([name, value]) => [name, String(value)] as const);
  return new Map(texts.filter(([name, value]) => brokerConfigs.get(name)!.default !== value));
}

/** Validates dynamic broker configs; returns Kafka's error message or null. Like Kafka, it accepts unknown names. */
export function findBrokerConfigError(configs: Configs): string | null {
  const readOnly = [...configs.keys()].filter(
    (name) => dynamicDefinition(name) === undefined && (readOnlyBrokerConfigs.has(name) || otherReadOnly.test(name)),
  );
  if (readOnly.length > 0) return `Cannot update these configs dynamically: Set(${readOnly.join(', ')})`;
  for (const [name, value] of configs) {
    const definition = dynamicDefinition(name);
    const error = definition === undefined ? null : findValueError(name, definition, value);
    if (error !== null) return error;
  }
  return null;
}
