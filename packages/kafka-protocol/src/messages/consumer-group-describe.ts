import { Api } from '../wire/api.ts';
import { bool, int8, int16, int32, list, listOf, string, struct, uuid } from '../wire/fields.ts';

const assignment = {
  topicPartitions: list('0+', {
    topicId: uuid('0+'),
    topicName: string('0+'),
    partitions: listOf('0+', 'int32'),
  }),
};

export const consumerGroupDescribe = new Api('ConsumerGroupDescribe', 69, '0-1', '0+', {
  request: {
    groupIds: listOf('0+', 'string'),
    includeAuthorizedOperations: bool('0+'),
  },
  response: {
    throttleTimeMs: int32('0+'),
    groups: list('0+', {
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+', default: null }),
      groupId: string('0+'),
      groupState: string('0+'),
      groupEpoch: int32('0+'),
      assignmentEpoch: int32('0+'),
      assignorName: string('0+'),
      members: list('0+', {
        memberId: string('0+'),
        instanceId: string('0+', { nullable: '0+', default: null }),
        rackId: string('0+', { nullable: '0+', default: null }),
        memberEpoch: int32('0+'),
        clientId: string('0+'),
        clientHost: string('0+'),
        subscribedTopicNames: listOf('0+', 'string'),
        subscribedTopicRegex: string('0+', { nullable: '0+', default: null }),
        assignment: struct('0+', assignment),
        targetAssignment: struct('0+', assignment),
        memberType: int8('1+', { default: -1 }),
      }),
      authorizedOperations: int32('0+', { default: -(2 ** 31) }),
    }),
  },
});
