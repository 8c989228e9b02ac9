import { Api } from '../wire/api.ts';
import { int16, int32, list, string } from '../wire/fields.ts';

export const offsetDelete = new Api('OffsetDelete', 47, '0', 'none', {
  request: {
    groupId: string('0+'),
    topics: list('0+', {
      name: string('0+'),
      partitions: list('0+', { partitionIndex: int32('0+') }),
    }),
  },
  response: {
    errorCode: int16('0+'),
    throttleTimeMs: int32('0+'),
    topics: list('0+', {
      name: string('0+'),
      partitions: list('0+', {
        partitionIndex: int32('0+'),
        errorCode: int16('0+'),
      }),
    }),
  },
});
