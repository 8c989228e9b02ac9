import { Api } from '../wire/api.ts';
import { int16, int32, int64, list, listOf, string } from '../wire/fields.ts';

export const describeProducers = new Api('DescribeProducers', 61, '0', '0+', {
  request: {
    topics: list('0+', {
      name: string('0+'),
      partitionIndexes: listOf('0+', 'int32'),
    }),
  },
  response: {
    throttleTimeMs: int32('0+'),
    topics: list('0+', {
      name: string('0+'),
      partitions: list('0+', {
        partitionIndex: int32('0+'),
        errorCode: int16('0+'),
        errorMessage: string('0+', { nullable: '0+', default: null }),
        activeProducers: list('0+', {
          producerId: int64('0+'),
          producerEpoch: int32('0+'),
          lastSequence: int32('0+', { default: -1 }),
          lastTimestamp: int64('0+', { default: -1n }),
          coordinatorEpoch: int32('0+'),
          currentTxnStartOffset: int64('0+', { default: -1n }),
        }),
      }),
    }),
  },
});
