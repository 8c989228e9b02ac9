import { Api } from '../wire/api.ts';
import { bool, int16, int32, list, listOf, string } from '../wire/fields.ts';

export const createPartitions = new Api('CreatePartitions', 37, '0-3', '2+', {
  request: {
    topics: list('0+', {
      name: string('0+'),
      count: int32('0+'),
      assignments: list('0+', { brokerIds: listOf('0+', 'int32') }, { nullable: '0+' }),
    }),
    timeoutMs: int32('0+'),
    validateOnly: bool('0+'),
  },
  response: {
    throttleTimeMs: int32('0+'),
    results: list('0+', {
      name: string('0+'),
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+', default: null }),
    }),
  },
});
