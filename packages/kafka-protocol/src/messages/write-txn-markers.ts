import { Api } from '../wire/api.ts';
import { bool, int16, int32, int64, list, listOf, string } from '../wire/fields.ts';

export const writeTxnMarkers = new Api('WriteTxnMarkers', 27, '1', '1+', {
  request: {
    markers: list('0+', {
      producerId: int64('0+'),
      producerEpoch: int16('0+'),
      transactionResult: bool('0+'),
      topics: list('0+', {
        name: string('0+'),
        partitionIndexes: listOf('0+', 'int32'),
      }),
      coordinatorEpoch: int32('0+'),
    }),
  },
  response: {
    markers: list('0+', {
      producerId: int64('0+'),
      topics: list('0+', {
        name: string('0+'),
        partitions: list('0+', {
          partitionIndex: int32('0+'),
          errorCode: int16('0+'),
        }),
      }),
    }),
  },
});
