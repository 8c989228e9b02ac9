import { Api } from '../wire/api.ts';
import { int16, int32, int64, list, listOf, string } from '../wire/fields.ts';

export const listTransactions = new Api('ListTransactions', 66, '0-2', '0+', {
  request: {
    stateFilters: listOf('0+', 'string'),
    producerIdFilters: listOf('0+', 'int64'),
    durationFilter: int64('1+', { default: -1n }),
    transactionalIdPattern: string('2+', { nullable: '2+', default: null }),
  },
  response: {
    throttleTimeMs: int32('0+'),
    errorCode: int16('0+'),
    unknownStateFilters: listOf('0+', 'string'),
    transactionStates: list('0+', {
      transactionalId: string('0+'),
      producerId: int64('0+'),
      transactionState: string('0+'),
    }),
  },
});
