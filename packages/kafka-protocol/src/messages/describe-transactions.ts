import { Api } from '../wire/api.ts';
import { int16, int32, int64, list, listOf, string } from '../wire/fields.ts';

export const describeTransactions = new Api('DescribeTransactions', 65, '0', '0+', {
  request: {
    transactionalIds: listOf('0+', 'string'),
  },
  response: {
    throttleTimeMs: int32('0+'),
    transactionStates: list('0+', {
      errorCode: int16('0+'),
      transactionalId: string('0+'),
      transactionState: string('0+'),
      transactionTimeoutMs: int32('0+'),
      transactionStartTimeMs: int64('0+'),
      producerId: int64('0+'),
      producerEpoch: int16('0+'),
      topics: list('0+', {
        topic: string('0+'),
        partitions: listOf('0+', 'int32'),
      }),
    }),
  },
});
