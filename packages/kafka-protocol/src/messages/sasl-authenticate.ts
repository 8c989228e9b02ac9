import { Api } from '../wire/api.ts';
import { bytes, int16, int64, string } from '../wire/fields.ts';

export const saslAuthenticate = new Api('SaslAuthenticate', 36, '0-2', '2+', {
  request: { authBytes: bytes('0+') },
  response: {
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+' }),
    authBytes: bytes('0+'),
    sessionLifetimeMs: int64('1+'),
  },
});
