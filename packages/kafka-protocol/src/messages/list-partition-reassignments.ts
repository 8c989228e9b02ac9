import { Api } from '../wire/api.ts';
import { int16, int32, list, listOf, string } from '../wire/fields.ts';

export const listPartitionReassignments = new Api('ListPartitionReassignments', 46, '0', '0+', {
  request: {
    timeoutMs: int32('0+', { default: 60_000 }),
    topics: list(
      '0+',
      { name: string('0+'), partitionIndexes: listOf('0+', 'int32') },
      { nullable: '0+', default: null },
    ),
  },
  response: {
    throttleTimeMs: int32('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+' }),
    topics: list('0+', {
      name: string('0+'),
      partitions: list('0+', {
        partitionIndex: int32('0+'),
        replicas: listOf('0+', 'int32'),
        addingReplicas: listOf('0+', 'int32'),
        removingReplicas: listOf('0+', 'int32'),
      }),
    }),
  },
});
