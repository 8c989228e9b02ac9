import { Api } from '../wire/api.ts';
import { int16, int32, string } from '../wire/fields.ts';

export const heartbeat = new Api('Heartbeat', 12, '0-4', '4+', {
  request: {
    groupId: string('0+'),
    generationId: int32('0+'),
    memberId: string('0+'),
    groupInstanceId: string('3+', { nullable: '3+', default: null }),
  },
  response: {
    throttleTimeMs: int32('1+'),
    errorCode: int16('0+'),
  },
});
