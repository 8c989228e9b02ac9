import { Api } from '../wire/api.ts';
import { bool, int16, int32, list, listOf, string, uuid } from '../wire/fields.ts';

/** Kafka's sentinel for authorized operations that were not requested. */
const notRequested = -2_147_483_648;

export const metadata = new Api('Metadata', 3, '0-13', '9+', {
  request: {
    topics: list(
      '0+',
      {
        topicId: uuid('10+'),
        name: string('0+', { nullable: '10+' }),
      },
      { nullable: '1+' },
    ),
    allowAutoTopicCreation: bool('4+', { default: true }),
    includeClusterAuthorizedOperations: bool('8-10'),
    includeTopicAuthorizedOperations: bool('8+'),
  },
  response: {
    throttleTimeMs: int32('3+'),
    brokers: list('0+', {
      nodeId: int32('0+'),
      host: string('0+'),
      port: int32('0+'),
      rack: string('1+', { nullable: '1+', default: null }),
    }),
    clusterId: string('2+', { nullable: '2+', default: null }),
    controllerId: int32('1+', { default: -1 }),
    topics: list('0+', {
      errorCode: int16('0+'),
      name: string('0+', { nullable: '12+' }),
      topicId: uuid('10+'),
      isInternal: bool('1+'),
      partitions: list('0+', {
        errorCode: int16('0+'),
        partitionIndex: int32('0+'),
        leaderId: int32('0+'),
        leaderEpoch: int32('7+', { default: -1 }),
        replicaNodes: listOf('0+', 'int32'),
        isrNodes: listOf('0+', 'int32'),
        offlineReplicas: listOf('5+', 'int32'),
      }),
      topicAuthorizedOperations: int32('8+', { default: notRequested }),
    }),
    clusterAuthorizedOperations: int32('8-10', { default: notRequested }),
    errorCode: int16('13+'),
  },
});
