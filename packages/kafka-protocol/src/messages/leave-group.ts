import { Api } from '../wire/api.ts';
import { int16, int32, list, string } from '../wire/fields.ts';

export const leaveGroup = new Api('LeaveGroup', 13, '0-5', '4+', {
  request: {
    groupId: string('0+'),
    memberId: string('0-2'),
    members: list('3+', {
      memberId: string('3+'),
      groupInstanceId: string('3+', { nullable: '3+', default: null }),
      reason: string('5+', { nullable: '5+', default: null }),
    }),
  },
  response: {
    throttleTimeMs: int32('1+'),
    errorCode: int16('0+'),
    members: list('3+', {
      memberId: string('3+'),
      groupInstanceId: string('3+', { nullable: '3+' }),
      errorCode: int16('3+'),
    }),
  },
});
