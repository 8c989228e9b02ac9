import * as kafka from '@sendonce/kafka-protocol';
import { type Fixture, invalid } from './invalid-request.testkit.ts';

const join = (fields: object) => ({
  groupId: 'classic',
  sessionTimeoutMs: 30_000,
  rebalanceTimeoutMs: 30_000,
  protocolType: 'consumer',
  protocols: [{ name: 'range' }],
  ...fields,
});

/** The ways in which a request can name the wrong group or member. */
const wrongMembers = <T>(request: (member: { groupId: string; memberId: string; generationId: number }) => T) => ({
  'an empty group ID': request({ groupId: '', memberId: 'nobody', generationId: 1 }),
  'a missing group': request({ groupId: 'absent', memberId: 'nobody', generationId: 1 }),
  'an unknown member': request({ groupId: 'classic', memberId: 'nobody', generationId: 1 }),
  'an empty member ID': request({ groupId: 'classic', memberId: '', generationId: 1 }),
  'an unknown member of a consumer group': request({ groupId: 'modern', memberId: 'nobody', generationId: 1 }),
  'the wrong protocol or epoch for a consumer group': request({
    groupId: 'modern',
    memberId: 'member',
    generationId: 9,
  }),
});

const member = ({ memberId }: Fixture, generationId = 1) => ({ groupId: 'classic', memberId, generationId });

const offsets = (name = 'plain', partitionIndex = 0, committedMetadata = '') => [
  { name, partitions: [{ partitionIndex, committedOffset: 1n, committedMetadata }] },
];

const commit = ({ generationId, ...rest }: ReturnType<typeof member>, topics = offsets()) => ({
  ...rest,
  generationIdOrMemberEpoch: generationId,
  topics,
});

const fetchOffsets = (groupId: string, name: string, partition: number, fields: object = {}) => {
  const topics = [{ name, partitionIndexes: [partition] }];
  return { groupId, topics, groups: [{ groupId, topics, ...fields }] };
};

const heartbeat = (fields: object) => ({
  groupId: 'modern',
  memberId: 'other',
  rebalanceTimeoutMs: 30_000,
  subscribedTopicNames: ['plain'],
  topicPartitions: [],
  ...fields,
});

interface Producer {
  readonly transactionalId: string;
  readonly producerId: bigint;
  readonly producerEpoch: number;
}

const idle = ({ producerId }: Fixture): Producer => ({ transactionalId: 'idle', producerId, producerEpoch: 1 });

/** The ways in which a request can name the wrong producer. */
const wrongProducers = <T>(request: (producer: Producer) => T) => ({
  'an empty transactional ID': (fixture: Fixture) => request({ ...idle(fixture), transactionalId: '' }),
  'an unknown transactional ID': (fixture: Fixture) => request({ ...idle(fixture), transactionalId: 'absent' }),
  'a wrong producer ID': (fixture: Fixture) => request({ ...idle(fixture), producerId: 9_999n }),
  'a future epoch': (fixture: Fixture) => request({ ...idle(fixture), producerEpoch: 7 }),
  'a negative epoch': (fixture: Fixture) => request({ ...idle(fixture), producerEpoch: -5 }),
});

const addPartitions = (producer: Producer, topics = [{ name: 'plain', partitions: [0] }]) => ({
  v3AndBelowTransactionalId: producer.transactionalId,
  v3AndBelowProducerId: producer.producerId,
  v3AndBelowProducerEpoch: producer.producerEpoch,
  v3AndBelowTopics: topics,
  transactions: [{ ...producer, topics }],
});

const transactionTimeoutMs = 60_000;

export const coordinatorRequests = [
  ...invalid(kafka.findCoordinator, {
    'an unknown key type': (_, version) => (version < 1 ? null : { keyType: 9, key: 'a', coordinatorKeys: ['a'] }),
    'a malformed share key': (_, version) => (version < 1 ? null : { keyType: 2, key: 'a', coordinatorKeys: ['a'] }),
    'an empty key': { coordinatorKeys: [''] },
  }),
  ...invalid(kafka.joinGroup, {
    'an empty group ID': join({ groupId: '' }),
    'a short session timeout': join({ sessionTimeoutMs: 1 }),
    'a long session timeout': join({ sessionTimeoutMs: 2_000_000_000 }),
    'an unknown member': join({ memberId: 'nobody' }),
    'a member of a missing group': join({ groupId: 'absent', memberId: 'nobody' }),
    'an unknown static member': join({ memberId: 'nobody', groupInstanceId: 'nobody' }),
    'another protocol type': join({ protocolType: 'connect' }),
    'no common protocol': join({ protocols: [{ name: 'other' }] }),
    'no protocols': join({ protocols: [] }),
    'no protocol type in a new group': join({ groupId: 'untyped', protocolType: '' }),
    'another protocol type in a consumer group': join({ groupId: 'modern', protocolType: 'connect' }),
  }),
  ...invalid(kafka.syncGroup, {
    ...wrongMembers((wrong) => ({ ...wrong, protocolType: 'consumer', protocolName: 'range' })),
    'a wrong generation': (fixture) => ({ ...member(fixture, 9), protocolType: 'consumer', protocolName: 'range' }),
    'another protocol': (fixture, version) =>
      version < 5 ? null : { ...member(fixture), protocolType: 'consumer', protocolName: 'other' },
    'no protocol': (fixture, version) => (version < 5 ? null : member(fixture)),
  }),
  ...invalid(kafka.heartbeat, {
    ...wrongMembers((wrong) => wrong),
    'a wrong generation': (fixture) => member(fixture, 9),
    'an unknown instance ID': (fixture) => ({ ...member(fixture), groupInstanceId: 'nobody' }),
  }),
  ...invalid(kafka.leaveGroup, {
    'an empty group ID': { memberId: 'nobody', members: [{ memberId: 'nobody' }] },
    'a missing group': { groupId: 'absent', memberId: 'nobody', members: [{ memberId: 'nobody' }] },
    'an unknown member': { groupId: 'classic', memberId: 'nobody', members: [{ memberId: 'nobody' }] },
    'no members': { groupId: 'classic' },
    'an unknown instance ID': { groupId: 'classic', members: [{ groupInstanceId: 'nobody' }] },
    'an unknown member of a consumer group': {
      groupId: 'modern',
      memberId: 'nobody',
      members: [{ memberId: 'nobody' }],
    },
  }),
  ...invalid(kafka.offsetCommit, {
    ...wrongMembers(commit),
    'a wrong generation': (fixture) => commit(member(fixture, 9)),
    'no member of an active group': commit({ groupId: 'classic', memberId: '', generationId: -1 }),
    'a missing topic': (fixture) => commit(member(fixture), offsets('absent')),
    'a missing partition': (fixture) => commit(member(fixture), offsets('plain', 7)),
    'a missing topic and an unknown member': commit({ groupId: 'classic', memberId: 'nobody', generationId: 1 }, [
      ...offsets('absent'),
      ...offsets(),
    ]),
    'a negative partition': (fixture) => commit(member(fixture), offsets('plain', -1)),
    'long metadata': (fixture) => commit(member(fixture), offsets('plain', 0, 'x'.repeat(5_000))),
  }),
  ...invalid(kafka.offsetFetch, {
    'an empty group ID': fetchOffsets('', 'plain', 0),
    'a missing group': fetchOffsets('absent', 'plain', 0),
    'a missing topic': fetchOffsets('classic', 'absent', 0),
    'a missing partition': fetchOffsets('classic', 'plain', 7),
    'a negative partition': fetchOffsets('classic', 'plain', -1),
    'no partitions of a topic': {
      groupId: 'classic',
      topics: [{ name: 'plain' }],
      groups: [{ groupId: 'classic', topics: [{ name: 'plain' }] }],
    },
    'an unknown member': fetchOffsets('modern', 'plain', 0, { memberId: 'nobody', memberEpoch: 1 }),
    'a stale member epoch': fetchOffsets('modern', 'plain', 0, { memberId: 'member', memberEpoch: 9 }),
  }),
  ...invalid(kafka.offsetDelete, {
    'an empty group ID': { topics: offsets() },
    'a missing group': { groupId: 'absent', topics: offsets() },
    'a missing topic': { groupId: 'classic', topics: offsets('absent') },
    'a missing partition': { groupId: 'classic', topics: offsets('plain', 7) },
    'a missing topic and a missing group': { groupId: 'absent', topics: offsets('absent') },
    'a subscribed topic': { groupId: 'classic', topics: offsets() },
  }),
  ...invalid(kafka.consumerGroupHeartbeat, {
    'an empty group ID': heartbeat({ groupId: '' }),
    'an empty member ID': (_, version) => (version < 1 ? null : heartbeat({ memberId: '' })),
    'an empty instance ID': heartbeat({ instanceId: '' }),
    'an empty rack': heartbeat({ rackId: '' }),
    'no rebalance timeout': heartbeat({ rebalanceTimeoutMs: -1 }),
    'no subscription': heartbeat({ subscribedTopicNames: null }),
    'no list of partitions': heartbeat({ topicPartitions: null }),
    'an unknown assignor': heartbeat({ serverAssignor: 'nothing' }),
    'an invalid regular expression': (_, version) => (version < 1 ? null : heartbeat({ subscribedTopicRegex: '(' })),
    'an invalid epoch': heartbeat({ memberEpoch: -3 }),
    'a static leave without an instance ID': heartbeat({ memberEpoch: -2 }),
    'an unknown member': heartbeat({ memberEpoch: 1 }),
    'a missing group': heartbeat({ groupId: 'absent', memberEpoch: 1 }),
    'a future epoch': heartbeat({ memberId: 'member', memberEpoch: 9 }),
    'an instance ID in use': heartbeat({ instanceId: 'instance' }),
    "another member's instance ID": heartbeat({ instanceId: 'instance', memberEpoch: 1 }),
  }),
  ...invalid(kafka.consumerGroupDescribe, {
    'an empty group ID': { groupIds: [''] },
    'a missing group': { groupIds: ['absent'] },
    'a classic group': { groupIds: ['classic'] },
  }),
  ...invalid(kafka.describeGroups, {
    'an empty group ID': { groups: [''] },
    'a missing group': { groups: ['absent'] },
    'a consumer group': { groups: ['modern'] },
  }),
  ...invalid(kafka.listGroups, {
    'an unknown state': (_, version) => (version < 4 ? null : { statesFilter: ['nothing'] }),
    'an unknown type': (_, version) => (version < 5 ? null : { typesFilter: ['nothing'] }),
  }),
  ...invalid(kafka.deleteGroups, {
    'an empty group ID': { groupsNames: [''] },
    'a missing group': { groupsNames: ['absent'] },
    'a repeated group': { groupsNames: ['absent', 'absent'] },
    'groups with members': { groupsNames: ['classic', 'modern'] },
  }),
  ...invalid(kafka.initProducerId, {
    'an empty transactional ID': { transactionalId: '', transactionTimeoutMs },
    'no timeout': { transactionalId: 'new', transactionTimeoutMs: 0 },
    'a long timeout': { transactionalId: 'new', transactionTimeoutMs: 2_000_000_000 },
    'a producer ID without an epoch': (_, version) => (version < 3 ? null : { transactionalId: null, producerId: 5n }),
    'an epoch without a producer ID': (_, version) =>
      version < 3 ? null : { transactionalId: 'idle', transactionTimeoutMs, producerEpoch: 1 },
    'a wrong producer ID': (fixture, version) =>
      version < 3 ? null : { ...idle(fixture), transactionTimeoutMs, producerId: 9_999n },
    'a future epoch': (fixture, version) =>
      version < 3 ? null : { ...idle(fixture), transactionTimeoutMs, producerEpoch: 7 },
  }),
  ...invalid(kafka.addPartitionsToTxn, {
    ...wrongProducers(addPartitions),
    'a missing topic': (fixture) => addPartitions(idle(fixture), [{ name: 'absent', partitions: [0] }]),
    'no partitions, and a wrong producer ID': (fixture) => addPartitions({ ...idle(fixture), producerId: 9_999n }, []),
    'a missing partition': (fixture) => addPartitions(idle(fixture), [{ name: 'plain', partitions: [0, 7] }]),
  }),
  ...invalid(
    kafka.addOffsetsToTxn,
    wrongProducers((producer) => ({ ...producer, groupId: 'classic' })),
  ),
  ...invalid(kafka.txnOffsetCommit, {
    ...wrongProducers((producer) => ({ ...producer, groupId: 'simple', topics: offsets() })),
    'a missing topic': (fixture) => ({ ...idle(fixture), groupId: 'simple', topics: offsets('absent') }),
    'an unknown member': (fixture, version) =>
      version === 3 || version === 4
        ? { ...idle(fixture), groupId: 'classic', memberId: 'nobody', generationId: 1, topics: offsets() }
        : null,
    'a group outside the transaction': (fixture, version) =>
      version < 5 ? { ...idle(fixture), groupId: 'simple', topics: offsets() } : null,
  }),
  ...invalid(kafka.endTxn, {
    ...wrongProducers((producer) => ({ ...producer, committed: true })),
    'a commit without a transaction': (fixture) => ({ ...idle(fixture), committed: true }),
  }),
  ...invalid(kafka.describeTransactions, {
    'an empty transactional ID': { transactionalIds: [''] },
    'an unknown transactional ID': { transactionalIds: ['absent'] },
  }),
  ...invalid(kafka.listTransactions, {
    'an unknown state': { stateFilters: ['Nothing', 'Dead', 'PrepareEpochFence'] },
    'an unknown producer ID': { producerIdFilters: [9_999n] },
  }),
];
