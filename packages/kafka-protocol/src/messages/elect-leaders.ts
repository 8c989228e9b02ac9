import { Api } from '../wire/api.ts';
import { int8, int16, int32, list, listOf, string } from '../wire/fields.ts';

export const electLeaders = new Api('ElectLeaders', 43, '0-2', '2+', {
  request: {
    electionType: int8('1+'),
    topicPartitions: list('0+', { topic: string('0+'), partitions: listOf('0+', 'int32') }, { nullable: '0+' }),
    timeoutMs: int32('0+', { default: 60_000 }),
  },
  response: {
    throttleTimeMs: int32('0+'),
    errorCode: int16('1+'),
    replicaElectionResults: list('0+', {
      topic: string('0+'),
      partitionResult: list('0+', {
        partitionId: int32('0+'),
        errorCode: int16('0+'),
        errorMessage: string('0+', { nullable: '0+' }),
      }),
    }),
  },
});
