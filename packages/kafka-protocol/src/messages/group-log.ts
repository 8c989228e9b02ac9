import { EmbeddedMessage } from '../wire/embedded-message.ts';
import { bytes, int8, int32, int64, list, listOf, string, struct, uuid } from '../wire/fields.ts';

/** Record keys in `__consumer_offsets`: the version identifies the record type. */

/** Key of a group's committed offset for a partition. */
export const offsetCommitKey = new EmbeddedMessage('OffsetCommitKey', '1', {
  group: string('1'),
  topic: string('1'),
  partition: int32('1'),
});

export const offsetCommitValue = new EmbeddedMessage(
  'OffsetCommitValue',
  '0-4',
  {
    offset: int64('0+'),
    leaderEpoch: int32('3+', { default: -1 }),
    metadata: string('0+'),
    commitTimestamp: int64('0+'),
    expireTimestamp: int64('1', { default: -1n }),
    topicId: uuid('4+', { tag: 0 }),
  },
  '4+',
);

/** Key of a classic group's metadata and members. */
export const groupMetadataKey = new EmbeddedMessage('GroupMetadataKey', '2', { group: string('2') });

export const groupMetadataValue = new EmbeddedMessage(
  'GroupMetadataValue',
  '0-4',
  {
    protocolType: string('0+'),
    generation: int32('0+'),
    protocol: string('0+', { nullable: '0+' }),
    leader: string('0+', { nullable: '0+' }),
    currentStateTimestamp: int64('2+', { default: -1n }),
    members: list('0+', {
      memberId: string('0+'),
      groupInstanceId: string('3+', { nullable: '3+', default: null }),
      clientId: string('0+'),
      clientHost: string('0+'),
      rebalanceTimeout: int32('1+', { default: -1 }),
      sessionTimeout: int32('0+'),
      subscription: bytes('0+'),
      assignment: bytes('0+'),
    }),
  },
  '4+',
);

/** Key of a KIP-848 consumer group's metadata. */
export const consumerGroupMetadataKey = new EmbeddedMessage('ConsumerGroupMetadataKey', '3', {
  groupId: string('3'),
});

export const consumerGroupMetadataValue = new EmbeddedMessage(
  'ConsumerGroupMetadataValue',
  '0',
  {
    epoch: int32('0+'),
    metadataHash: int64('0+', { tag: 0 }),
  },
  '0+',
);

/** Key of a consumer group member's metadata and subscription. */
export const consumerGroupMemberMetadataKey = new EmbeddedMessage('ConsumerGroupMemberMetadataKey', '5', {
  groupId: string('5'),
  memberId: string('5'),
});

export const consumerGroupMemberMetadataValue = new EmbeddedMessage(
  'ConsumerGroupMemberMetadataValue',
  '0',
  {
    instanceId: string('0+', { nullable: '0+' }),
    rackId: string('0+', { nullable: '0+' }),
    clientId: string('0+'),
    clientHost: string('0+'),
    subscribedTopicNames: listOf('0+', 'string'),
    subscribedTopicRegex: string('0+', { nullable: '0+' }),
    rebalanceTimeoutMs: int32('0+', { default: -1 }),
    serverAssignor: string('0+', { nullable: '0+' }),
    classicMemberMetadata: struct(
      '0+',
      {
        sessionTimeoutMs: int32('0+'),
        supportedProtocols: list('0+', { name: string('0+'), metadata: bytes('0+') }),
      },
      { nullable: '0+', default: null, tag: 0 },
    ),
  },
  '0+',
);

/** Key of the group epoch for which the target assignment was computed. */
export const consumerGroupTargetAssignmentMetadataKey = new EmbeddedMessage(
  'ConsumerGroupTargetAssignmentMetadataKey',
  '6',
  { groupId: string('6') },
);

export const consumerGroupTargetAssignmentMetadataValue = new EmbeddedMessage(
  'ConsumerGroupTargetAssignmentMetadataValue',
  '0',
  { assignmentEpoch: int32('0+') },
  '0+',
);

const partitionsOfTopics = () => list('0+', { topicId: uuid('0+'), partitions: listOf('0+', 'int32') });

/** Key of a member's target assignment. */
export const consumerGroupTargetAssignmentMemberKey = new EmbeddedMessage(
  'ConsumerGroupTargetAssignmentMemberKey',
  '7',
  { groupId: string('7'), memberId: string('7') },
);

export const consumerGroupTargetAssignmentMemberValue = new EmbeddedMessage(
  'ConsumerGroupTargetAssignmentMemberValue',
  '0',
  { topicPartitions: partitionsOfTopics() },
  '0+',
);

/** Key of a member's current assignment and its partitions pending revocation. */
export const consumerGroupCurrentMemberAssignmentKey = new EmbeddedMessage(
  'ConsumerGroupCurrentMemberAssignmentKey',
  '8',
  { groupId: string('8'), memberId: string('8') },
);

export const consumerGroupCurrentMemberAssignmentValue = new EmbeddedMessage(
  'ConsumerGroupCurrentMemberAssignmentValue',
  '0',
  {
    memberEpoch: int32('0+'),
    previousMemberEpoch: int32('0+'),
    state: int8('0+'),
    assignedPartitions: partitionsOfTopics(),
    partitionsPendingRevocation: partitionsOfTopics(),
  },
  '0+',
);

/** Key of the topics that a subscription regex resolves to. */
export const consumerGroupRegularExpressionKey = new EmbeddedMessage('ConsumerGroupRegularExpressionKey', '16', {
  groupId: string('16'),
  regularExpression: string('16'),
});

export const consumerGroupRegularExpressionValue = new EmbeddedMessage(
  'ConsumerGroupRegularExpressionValue',
  '0',
  {
    topics: listOf('0+', 'string'),
    version: int64('0+'),
    timestamp: int64('0+'),
  },
  '0+',
);
