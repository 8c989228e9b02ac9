import { apiVersions, MalformedMessageError, peekRequest } from '@sendonce/kafka-protocol';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { type ClusterReply, type ClusterRequest, isSilent } from '../broker/requests.ts';
import type { ApiName } from '../config/api-names.ts';
import type { WireContext } from './served/served-api.ts';
import { announcement, servedApis } from './served-apis.ts';

/** What a client may ask before it has said who it is. */
const beforeLogin: readonly ApiName[] = ['apiVersions', 'saslHandshake', 'saslAuthenticate'];

/** A request as brokers work on it. */
export interface Understood {
  readonly request: ClusterRequest;
  /** The answer as it goes out; null where the client expects none. */
  readonly encode: (reply: ClusterReply) => Uint8Array[] | null;
}

/** @throws {MalformedMessageError} when no broker could make sense of the frame. */
export function understand(frame: Buffer, context: WireContext): Understood {
  const peeked = peekRequest(frame);
  if (peeked === null) throw new MalformedMessageError(`a request can't be ${frame.length} bytes long`);
  const { apiKey, version, correlationId } = peeked;
  const served = servedApis.get(apiKey);
  if (served === undefined) throw new MalformedMessageError(`requests of kind ${apiKey} are not answered`);
  const { api, read, answer } = served;
  if (!api.has(version) || version > served.announced.max) {
    if (apiKey !== apiVersions.key) throw new MalformedMessageError(`${api.name} has no version ${version} here`);
    // A client that is newer than the broker: it learns what there is, in the one form that every client reads (KIP-511).
    const refusal = { errorCode: protocolErrorCodes.UNSUPPORTED_VERSION, apiKeys: announcement() };
    return { request: { api: 'apiVersions' }, encode: () => apiVersions.encodeResponse(0, correlationId, refusal) };
  }
  const { header, body } = api.decodeRequest(version, frame);
  const request = read(body, context, version, header.clientId ?? '');
  if (context.login?.isDone === false && !beforeLogin.includes(request.api))
    throw new MalformedMessageError(`a ${api.name} request came from a client that had not logged in`);
  return {
    request,
    encode: (reply) =>
      isSilent(request) ? null : api.encodeResponse(version, correlationId, answer(reply, body, context, version)),
  };
}
