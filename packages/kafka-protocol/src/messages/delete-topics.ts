import { Api } from '../wire/api.ts';
import { int16, int32, list, listOf, string, uuid } from '../wire/fields.ts';

export const deleteTopics = new Api('DeleteTopics', 20, '1-6', '4+', {
  request: {
    topics: list('6+', {
      name: string('6+', { nullable: '6+', default: null }),
      topicId: uuid('6+'),
    }),
    topicNames: listOf('0-5', 'string'),
    timeoutMs: int32('0+'),
  },
  response: {
    throttleTimeMs: int32('1+'),
    responses: list('0+', {
      name: string('0+', { nullable: '6+' }),
      topicId: uuid('6+'),
      errorCode: int16('0+'),
      errorMessage: string('5+', { nullable: '5+', default: null }),
    }),
  },
});
