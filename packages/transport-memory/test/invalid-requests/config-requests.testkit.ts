import * as kafka from '@sendonce/kafka-protocol';
import { dynamicBrokerConfigs } from '../../src/config/broker-configs.ts';
import { topicConfigs } from '../../src/config/topic-configs.ts';
import { invalid } from './invalid-request.testkit.ts';

const [topic, broker, logger, clientMetrics, group] = [2, 4, 8, 16, 32];
const [set, remove, append, subtract] = [0, 1, 2, 3];

type Config = readonly [name: string, value: string | null, configOperation?: number];

const resource = (resourceType: number, resourceName: string, ...configs: Config[]) => ({
  resourceType,
  resourceName,
  configs: configs.map(([name, value, configOperation = set]) => ({ name, value, configOperation })),
});
const alter = (...args: Parameters<typeof resource>) => ({ resources: [resource(...args)] });
const describe = (resourceType: number, resourceName: string, configurationKeys: string[] | null = null) => ({
  resources: [{ resourceType, resourceName, configurationKeys }],
  includeSynonyms: true,
});

const invalidTopicConfigs: readonly Config[] = [
  ['nothing', '1'],
  ['retentionMs', '1'],
  ['retention.ms', 'soon'],
  ['retention.ms', ''],
  ['retention.ms', '1.5'],
  ['retention.ms', '1e3'],
  ['retention.ms', '-2'],
  ['retention.ms', '9223372036854775808'],
  ['segment.bytes', '1000'],
  ['segment.bytes', '2147483648'],
  ['segment.ms', '0'],
  ['max.message.bytes', '-1'],
  ['min.insync.replicas', '0'],
  ['min.cleanable.dirty.ratio', '1.5'],
  ['min.cleanable.dirty.ratio', '-1'],
  ['min.cleanable.dirty.ratio', 'half'],
  ['cleanup.policy', 'shred'],
  ['cleanup.policy', 'compact,'],
  ['compression.type', 'none'],
  ['compression.gzip.level', '0'],
  ['compression.lz4.level', '18'],
  ['message.timestamp.type', 'createtime'],
  ['preallocate', 'yes'],
  ['leader.replication.throttled.replicas', 'all'],
  ['remote.storage.enable', 'true'],
];

const eachInvalidConfig = <T>(request: (config: Config) => T): Record<string, T> =>
  Object.fromEntries(invalidTopicConfigs.map((config) => [config.join('='), request(config)]));

const invalidInBoth = {
  ...eachInvalidConfig((config) => alter(topic, 'plain', config)),
  'a missing topic': alter(topic, 'absent', ['retention.ms', '1']),
  'an invalid config of a missing topic': alter(topic, 'absent', ['retention.ms', 'x']),
  'an illegal topic name': alter(topic, 'a b', ['retention.ms', '1']),
  'an empty topic name': alter(topic, '', ['retention.ms', '1']),
  'a null value': alter(topic, 'plain', ['retention.ms', null]),
  'a repeated config': alter(topic, 'plain', ['retention.ms', '1'], ['retention.ms', '2']),
  'compaction lags in the wrong order': alter(
    topic,
    'plain',
    ['min.compaction.lag.ms', '9'],
    ['max.compaction.lag.ms', '5'],
  ),
  'an invalid config, validating only': { ...alter(topic, 'plain', ['retention.ms', 'x']), validateOnly: true },
  'an unknown resource type': alter(99, 'plain'),
  'another broker': alter(broker, '2', ['log.retention.ms', '1']),
  'a broker name that is no number': alter(broker, 'one', ['log.retention.ms', '1']),
  'a static broker config': alter(broker, '1', ['auto.create.topics.enable', 'true']),
  'a static config of all brokers': alter(broker, '', ['num.partitions', '3']),
  'a broker config of the wrong type': alter(broker, '1', ['log.retention.ms', 'x']),
  'a broker config out of range': alter(broker, '', ['log.segment.bytes', '5']),
  'a broker config outside its choices': alter(broker, '', ['log.cleanup.policy', 'shred']),
  'no resources': {},
};

/** Configs that the real broker of the tests sets, or whose default is lower in memory. */
const notByDefault = /segment\.bytes$|^min\.insync|dedupe/;
const namesIn = (configs: ReadonlyMap<string, unknown>): string[] =>
  ['nothing', ...configs.keys()].filter((name) => !notByDefault.test(name));

export const configRequests = [
  ...invalid(
    kafka.createTopics,
    eachInvalidConfig(([name, value]) => ({
      topics: [{ name: 'new', numPartitions: 1, replicationFactor: 1, configs: [{ name, value }] }],
    })),
  ),
  ...invalid(kafka.describeConfigs, {
    'a missing topic': describe(topic, 'absent'),
    'an illegal topic name': describe(topic, 'a b'),
    'an empty topic name': describe(topic, ''),
    'an unknown topic config among all others': describe(topic, 'compacted', namesIn(topicConfigs)),
    'an unknown broker config among all dynamic ones': describe(broker, '1', [
      ...namesIn(dynamicBrokerConfigs),
      'transaction.max.timeout.ms',
    ]),
    'an unknown config of all brokers': describe(broker, '', ['nothing']),
    'another broker': describe(broker, '2'),
    'a broker name that is no number': describe(broker, 'one'),
    'the loggers of no broker': describe(logger, ''),
    'client metrics without a name': describe(clientMetrics, ''),
    'a group without a name': describe(group, ''),
    'an unknown resource type': describe(99, 'plain'),
    'an unknown resource type beside a topic': {
      resources: [...describe(99, 'x').resources, ...describe(topic, 'plain').resources],
    },
    'no resources': {},
  }),
  ...invalid(kafka.alterConfigs, invalidInBoth),
  ...invalid(kafka.incrementalAlterConfigs, {
    ...invalidInBoth,
    // Kafka never responds to this in AlterConfigs.
    'a repeated resource': {
      resources: [resource(topic, 'plain', ['retention.ms', '1']), resource(topic, 'plain', ['segment.ms', '1'])],
    },
    'appending to a number': alter(topic, 'plain', ['retention.ms', '1', append]),
    'subtracting from a number': alter(topic, 'plain', ['retention.ms', '1', subtract]),
    'appending to an unknown config': alter(topic, 'plain', ['nothing', '1', append]),
    'appending an invalid item': alter(topic, 'plain', ['cleanup.policy', 'shred', append]),
    'deleting an unknown config': alter(topic, 'plain', ['nothing', null, remove]),
    'an unknown operation': alter(topic, 'plain', ['retention.ms', '1', 9]),
    'appending to a number of a broker': alter(broker, '1', ['log.retention.ms', '1', append]),
    'min.insync.replicas of one broker': alter(broker, '1', ['min.insync.replicas', '1']),
  }),
];
