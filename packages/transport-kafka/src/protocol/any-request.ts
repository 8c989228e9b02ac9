import { type Api, type Fields, fetch, type Given, produce, type ValueOf } from '@sendonce/kafka-protocol';
import type { ProtocolRequestOptions, ProtocolResponse } from '@sendonce/kafka-protocol/transport';
import type { RequestSpec } from './request-spec.ts';

type FetchRequest = Given<ValueOf<typeof fetch.request>>;
type FetchResponse = ValueOf<typeof fetch.response>;

const noBytes = Buffer.alloc(0);
const frameSizeBytes = 4;
/** Clients typically fetch up to 50 MiB, but a broker returns the first batch whole, whatever its size. */
const longestFetchBytes = 256 * 1024 * 1024;

/**
 * A request interpreted by the caller. Assumes that the response may be delayed and that the caller retains its bytes.
 */
export function anyRequest<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  body: Given<ValueOf<Q>>,
  {
    versions = api.versions,
    onProgress,
    onSent,
    isDelayed,
    signal,
  }: Omit<ProtocolRequestOptions, 'timeoutMs' | 'connection'> = {},
): RequestSpec<Q, R, ProtocolResponse<R>> {
  const isAcksZero = api.key === produce.key && (body as { readonly acks?: number }).acks === 0;
  const isShared = api.key === fetch.key && mayReturnSeveralPartitions(body as FetchRequest);
  return {
    api,
    versions,
    body,
    read: (response, version) => {
      if (isShared) separateRecords(response as FetchResponse);
      return { version, body: response };
    },
    withoutResponse: isAcksZero ? (version) => ({ version, body: defaultsOf(api, version) }) : undefined,
    onProgress,
    onSent,
    isDelayed,
    signal,
    mayWait: true,
    keepsBytes: !isShared,
    borrowsBytes: isShared,
    ...(api.key === fetch.key ? { maxResponseBytes: longestFetchBytes } : {}),
  };
}

function mayReturnSeveralPartitions({ sessionId = 0, topics = [] }: FetchRequest): boolean {
  return sessionId !== 0 || topics.length > 1 || (topics[0]?.partitions?.length ?? 0) > 1;
}

/** Gives each partition's records their own memory, so that those that wait do not keep the others alive. */
function separateRecords({ responses }: FetchResponse): void {
  for (const { partitions } of responses) {
    for (const partition of partitions) {
      if (partition.records !== null) Object.assign(partition, { records: partition.records.map(copyOf) });
    }
  }
}

function copyOf(bytes: Uint8Array): Buffer {
  if (bytes.length === 0) return noBytes;
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

function defaultsOf<R extends Fields>(api: Api<Fields, R>, version: number): ValueOf<R> {
  const response = Buffer.concat(api.encodeResponse(version, 0, {} as Given<ValueOf<R>>));
  return api.decodeResponse(version, response.subarray(frameSizeBytes)).body;
}
