import { Api } from '../wire/api.ts';
import { int16, listOf, string } from '../wire/fields.ts';

export const saslHandshake = new Api('SaslHandshake', 17, '0-1', 'none', {
  request: { mechanism: string('0+') },
  response: {
    errorCode: int16('0+'),
    mechanisms: listOf('0+', 'string'),
  },
});
