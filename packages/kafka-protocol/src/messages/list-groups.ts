import { Api } from '../wire/api.ts';
import { int16, int32, list, listOf, string } from '../wire/fields.ts';

export const listGroups = new Api('ListGroups', 16, '0-5', '3+', {
  request: {
    statesFilter: listOf('4+', 'string'),
    typesFilter: listOf('5+', 'string'),
  },
  response: {
    throttleTimeMs: int32('1+'),
    errorCode: int16('0+'),
    groups: list('0+', {
      groupId: string('0+'),
      protocolType: string('0+'),
      groupState: string('4+'),
      groupType: string('5+'),
    }),
  },
});
