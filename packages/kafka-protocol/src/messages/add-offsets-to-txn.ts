import { Api } from '../wire/api.ts';
import { int16, int32, int64, string } from '../wire/fields.ts';

export const addOffsetsToTxn = new Api('AddOffsetsToTxn', 25, '0-4', '3+', {
  request: {
    transactionalId: string('0+'),
    producerId: int64('0+'),
    producerEpoch: int16('0+'),
    groupId: string('0+'),
  },
  response: {
    throttleTimeMs: int32('0+'),
    errorCode: int16('0+'),
  },
});
