import { Api } from '../wire/api.ts';
import { bool, int16, int32, int64, string } from '../wire/fields.ts';

export const endTxn = new Api('EndTxn', 26, '0-5', '3+', {
  request: {
    transactionalId: string('0+'),
    producerId: int64('0+'),
    producerEpoch: int16('0+'),
    committed: bool('0+'),
  },
  response: {
    throttleTimeMs: int32('0+'),
    errorCode: int16('0+'),
    producerId: int64('5+', { default: -1n }),
    producerEpoch: int16('5+', { default: -1 }),
  },
});
