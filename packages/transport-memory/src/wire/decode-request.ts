import { apiVersions, MalformedMessageError, peekRequest, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { type ClusterReply, type ClusterRequest, isSilent } from '../broker/requests.ts';
import type { ApiName } from '../config/api-names.ts';
import type { WireContext } from './served/served-api.ts';
import { announcement, servedApis } from './served-apis.ts';

/** APIs allowed before authentication. */
const beforeLogin: readonly ApiName[] = ['apiVersions', 'saslHandshake', 'saslAuthenticate'];

/** A decoded request and the encoder for its response. */
export interface DecodedRequest {
  readonly request: ClusterRequest;
  /** Encodes the response; null if the client expects none. */
  readonly encode: (reply: ClusterReply) => Uint8Array[] | null;
}

/** @throws {MalformedMessageError} if the frame is not a valid, supported request. */
export function decodeRequest(frame: Buffer, context: WireContext): DecodedRequest {
  const peeked = peekRequest(frame);
  if (peeked === null) throw new MalformedMessageError(`a request of ${frame.length} bytes is too short for a header`);
  const { apiKey, version, correlationId } = peeked;
  const served = servedApis.get(apiKey);
  if (served === undefined) throw new MalformedMessageError(`API key ${apiKey} is not supported`);
  const { api, read, respond } = served;
  if (!api.has(version) || version > served.announced.max) {
    if (apiKey !== apiVersions.key) throw new MalformedMessageError(`${api.name} version ${version} is not supported`);
    // A client newer than the broker gets the supported versions in a v0 response (KIP-511).
    const refusal = { errorCode: protocolErrorCodes.UNSUPPORTED_VERSION, apiKeys: announcement() };
    return { request: { api: 'apiVersions' }, encode: () => apiVersions.encodeResponse(0, correlationId, refusal) };
  }
  const { header, body } = api.decodeRequest(version, frame);
  const request = read(body, context, version, header.clientId ?? '');
  if (context.login?.isDone === false && !beforeLogin.includes(request.api))
    throw new MalformedMessageError(`received a ${api.name} request before authentication`);
  return {
    request,
    encode: (reply) =>
      isSilent(request) ? null : api.encodeResponse(version, correlationId, respond(reply, body, context, version)),
  };
}
