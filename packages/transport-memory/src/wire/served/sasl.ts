import { protocolErrorCodes, saslAuthenticate, saslHandshake } from '@sendonce/kafka-protocol';
import { errorOf, serve } from './served-api.ts';

const { ILLEGAL_SASL_STATE, NONE } = protocolErrorCodes;

export const servedSaslHandshake = serve({
  api: saslHandshake,
  // After version 0 the client's messages would come without a header.
  announced: { min: 1, max: 1 },
  read: () => ({ api: 'saslHandshake' }),
  respond: (reply, { mechanism }, { login }) => {
    if (reply.api !== 'saslHandshake') return { errorCode: errorOf(reply) };
    return { errorCode: login?.choose(mechanism) ?? ILLEGAL_SASL_STATE, mechanisms: login?.mechanisms ?? [] };
  },
});

export const servedSaslAuthenticate = serve({
  api: saslAuthenticate,
  read: () => ({ api: 'saslAuthenticate' }),
  respond: (reply, { authBytes }, { login }) => {
    if (reply.api !== 'saslAuthenticate') return { errorCode: errorOf(reply) };
    if (login === undefined)
      return {
        errorCode: ILLEGAL_SASL_STATE,
        errorMessage: 'SaslAuthenticate request received after successful authentication',
      };
    const response = login.receive(Buffer.from(authBytes));
    const errorMessage =
      response.errorCode === NONE ? null : 'invalid username or password, or an unexpected SASL message';
    return { ...response, errorMessage };
  },
});
