import { type Api, type Fields, fetch, type Given, produce, type ValueOf } from '@sendonce/kafka-protocol';
import type { ProtocolAnswer, ProtocolRequestOptions } from '@sendonce/producer-core/transport';
import type { RequestSpec } from './request-spec.ts';

const frameSizeBytes = 4;
/** Clients typically fetch up to 50 MiB, but a broker returns the first batch whole, whatever its size. */
const longestFetchBytes = 256 * 1024 * 1024;

/**
 * A request interpreted by the caller. Assumes that the response may be delayed and that the caller retains its bytes.
 */
export function anyRequest<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  body: Given<ValueOf<Q>>,
  { versions = api.versions, onProgress }: Pick<ProtocolRequestOptions, 'versions' | 'onProgress'> = {},
): RequestSpec<Q, R, ProtocolAnswer<R>> {
  const isAcksZero = api.key === produce.key && (body as { readonly acks?: number }).acks === 0;
  return {
    api,
    versions,
    body,
    read: (response, version) => ({ version, body: response }),
    withoutResponse: isAcksZero ? (version) => ({ version, body: defaultsOf(api, version) }) : undefined,
    onProgress,
    mayWait: true,
    keepsBytes: true,
    ...(api.key === fetch.key ? { maxResponseBytes: longestFetchBytes } : {}),
  };
}

function defaultsOf<R extends Fields>(api: Api<Fields, R>, version: number): ValueOf<R> {
  const response = Buffer.concat(api.encodeResponse(version, 0, {} as Given<ValueOf<R>>));
  return api.decodeResponse(version, response.subarray(frameSizeBytes)).body;
}
