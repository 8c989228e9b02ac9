import { Api } from '../wire/api.ts';
import { int16, int32, list, listOf, string } from '../wire/fields.ts';

export const deleteGroups = new Api('DeleteGroups', 42, '0-2', '2+', {
  request: {
    groupsNames: listOf('0+', 'string'),
  },
  response: {
    throttleTimeMs: int32('0+'),
    results: list('0+', {
      groupId: string('0+'),
      errorCode: int16('0+'),
    }),
  },
});
