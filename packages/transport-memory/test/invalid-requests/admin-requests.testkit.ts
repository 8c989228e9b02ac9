import * as kafka from '@sendonce/kafka-protocol';
import { invalid, unknownId } from './invalid-request.testkit.ts';

const timeoutMs = 30_000;
const topic = (fields: object) => ({ name: 'new', numPartitions: 1, replicationFactor: 1, ...fields });
const create = (...topics: object[]) => ({ topics: topics.map(topic) });
const assigned = (...replicas: [partitionIndex: number, ...brokerIds: number[]][]) =>
  create({
    numPartitions: -1,
    replicationFactor: -1,
    assignments: replicas.map(([partitionIndex, ...brokerIds]) => ({ partitionIndex, brokerIds })),
  });
const remove = (...names: string[]) => ({ timeoutMs, topicNames: names, topics: names.map((name) => ({ name })) });
const grow = (name: string, count: number, ...replicas: number[][]) => ({
  timeoutMs,
  topics: [{ name, count, assignments: replicas.length === 0 ? null : replicas.map((brokerIds) => ({ brokerIds })) }],
});
const elect = (topic: string, partition: number, electionType = 0) => ({
  electionType,
  topicPartitions: [{ topic, partitions: [partition] }],
});
const reassign = (name: string, partitionIndex: number, replicas: number[] | null) => ({
  topics: [{ name, partitions: [{ partitionIndex, replicas }] }],
});

export const adminRequests = [
  ...invalid(kafka.apiVersions, {
    'an illegal software name': (_, version) =>
      version < 3 ? null : { clientSoftwareName: 'a b', clientSoftwareVersion: '1' },
    'an empty software version': (_, version) => (version < 3 ? null : { clientSoftwareName: 'client' }),
  }),
  ...invalid(kafka.saslHandshake, { 'a listener without SASL': { mechanism: 'PLAIN' } }),
  ...invalid(kafka.saslAuthenticate, { 'a listener without SASL': { authBytes: Buffer.from('x') } }),
  ...invalid(kafka.metadata, {
    'a missing topic': { topics: [{ name: 'absent' }] },
    'a missing topic, without auto-creation': { topics: [{ name: 'absent' }], allowAutoTopicCreation: false },
    'a repeated topic': { topics: [{ name: 'absent' }, { name: 'absent' }] },
    'an illegal topic name': { topics: [{ name: 'a b' }] },
    'an empty topic name': { topics: [{ name: '' }] },
    'an unknown topic ID': (_, version) => (version < 10 ? null : { topics: [{ name: null, topicId: unknownId }] }),
    'an unknown topic ID with a name': { topics: [{ name: 'plain', topicId: unknownId }] },
    'neither a name nor an ID': (_, version) => (version < 10 ? null : { topics: [{ name: null }] }),
  }),
  ...invalid(kafka.createTopics, {
    'an existing topic': create({ name: 'plain' }),
    'a repeated topic': create({}, {}),
    'a colliding name': create({ name: 'with_dot' }),
    'an illegal name': create({ name: 'a b' }),
    'an empty name': create({ name: '' }),
    'the name "."': create({ name: '.' }),
    'the name ".."': create({ name: '..' }),
    'a long name': create({ name: 'x'.repeat(250) }),
    'the metadata topic': create({ name: '__cluster_metadata' }),
    'no partitions': create({ numPartitions: 0 }),
    'negative partitions': create({ numPartitions: -2 }),
    'too many partitions': create({ numPartitions: 1_000_000 }),
    'no replicas': create({ replicationFactor: 0 }),
    'negative replicas': create({ replicationFactor: -2 }),
    'no partitions and no replicas': create({ numPartitions: 0, replicationFactor: 0 }),
    'more replicas than brokers': create({ replicationFactor: 2 }),
    'an assignment and a partition count': create({ replicationFactor: -1, assignments: [{ brokerIds: [1] }] }),
    'an assignment and both counts': create({ assignments: [{ brokerIds: [1] }] }),
    'an assignment to an unknown broker': assigned([0, 9]),
    'an assignment with a repeated broker': assigned([0, 1, 1]),
    'an assignment without brokers': assigned([0]),
    'an assignment with a repeated partition': assigned([0, 1], [0, 1]),
    'an assignment with a gap': assigned([0, 1], [2, 1]),
    'an invalid config and no partitions': create({ numPartitions: 0, configs: [{ name: 'nothing', value: '1' }] }),
    'an invalid config of an existing topic': create({ name: 'plain', configs: [{ name: 'nothing', value: '1' }] }),
    'a null config': create({ configs: [{ name: 'retention.ms', value: null }] }),
    'an invalid config, validating only': {
      ...create({ configs: [{ name: 'retention.ms', value: 'x' }] }),
      validateOnly: true,
    },
    'no topics': {},
  }),
  ...invalid(kafka.deleteTopics, {
    'a missing topic': remove('absent'),
    'an illegal name': remove('a b'),
    'a repeated topic': remove('plain', 'plain'),
    'an unknown ID': { timeoutMs, topics: [{ topicId: unknownId }] },
    'a repeated ID': ({ plainId }) => ({ timeoutMs, topics: [{ topicId: plainId }, { topicId: plainId }] }),
    'both a name and an ID': ({ plainId }) => ({ timeoutMs, topics: [{ name: 'plain', topicId: plainId }] }),
    'a topic by name and again by ID': ({ plainId }) => ({
      timeoutMs,
      topics: [{ name: 'plain' }, { topicId: plainId }],
    }),
    'neither a name nor an ID': { timeoutMs, topics: [{}] },
  }),
  ...invalid(kafka.createPartitions, {
    'a missing topic': grow('absent', 2),
    'the same count': grow('plain', 1),
    'a lower count': grow('plain', 0),
    'a negative count': grow('plain', -1),
    'a repeated topic': { timeoutMs, topics: [...grow('plain', 2).topics, ...grow('plain', 3).topics] },
    'too few assignments': grow('plain', 3, [1]),
    'an empty list of assignments': { timeoutMs, topics: [{ name: 'plain', count: 2, assignments: [] }] },
    'an unknown broker': grow('plain', 2, [9]),
    'a repeated broker': grow('plain', 2, [1, 1]),
    'no brokers': grow('plain', 2, []),
    'the same count, validating only': { ...grow('plain', 1), validateOnly: true },
  }),
  ...invalid(kafka.electLeaders, {
    'a missing topic': elect('absent', 0),
    'a missing partition': elect('plain', 7),
    'a partition with its preferred leader': elect('plain', 0),
    'an unclean election with a leader': elect('plain', 0, 1),
    'an unknown election type': elect('plain', 0, 2),
    'a repeated partition': { topicPartitions: [{ topic: 'plain', partitions: [0, 0] }] },
    'no partitions of a topic': { topicPartitions: [{ topic: 'plain' }] },
    'a negative election type': elect('plain', 0, -1),
  }),
  ...invalid(kafka.alterPartitionReassignments, {
    'a missing topic': reassign('absent', 0, [1]),
    'a missing partition': reassign('plain', 7, [1]),
    'an unknown broker': reassign('plain', 0, [9]),
    'a negative broker': reassign('plain', 0, [-1]),
    'a repeated broker': reassign('plain', 0, [1, 1]),
    'no brokers': reassign('plain', 0, []),
    'no partitions of a topic': { topics: [{ name: 'plain' }] },
    'nothing to cancel': reassign('plain', 0, null),
    'no topics': {},
  }),
  ...invalid(kafka.listPartitionReassignments, {
    'a missing topic': { topics: [{ name: 'absent', partitionIndexes: [0] }] },
    'a missing partition': { topics: [{ name: 'plain', partitionIndexes: [7] }] },
  }),
];
