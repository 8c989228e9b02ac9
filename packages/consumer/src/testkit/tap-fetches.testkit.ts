import { fetch, type Given, type ValueOf } from '@sendonce/kafka-protocol';
import type { ProtocolRequestOptions, ProtocolResponse, ProtocolTransport } from '@sendonce/producer-core/transport';
import { changedTransport } from './changed-transport.testkit.ts';

type Response = ProtocolResponse<typeof fetch.response>;

export interface TappedFetch {
  readonly brokerId: number;
  readonly body: Given<ValueOf<typeof fetch.request>>;
  readonly options: ProtocolRequestOptions;
  readonly send: (options?: ProtocolRequestOptions) => Promise<Response>;
}

/** Passes each Fetch request through `tap`, which may observe, delay or replace its response. */
export function tapFetches(
  transport: ProtocolTransport,
  tap: (request: TappedFetch) => Promise<Response>,
): ProtocolTransport {
  const request: ProtocolTransport['request'] = (brokerId, api, given, options) => {
    if (api.key !== fetch.key) return transport.request(brokerId, api, given, options);
    const body = given as TappedFetch['body'];
    const send = (changed = options) => transport.request(brokerId, fetch, body, changed);
    return tap({ brokerId: brokerId!, body, options, send }) as never;
  };
  return changedTransport(transport, { request });
}

export function recordBytesIn({ body }: Response): number {
  const pieces = body.responses.flatMap(({ partitions }) => partitions.flatMap(({ records }) => records ?? []));
  return pieces.reduce((sum, { length }) => sum + length, 0);
}

/** Wraps a transport, and logs each Fetch request with its response and their size on the wire. */
export function fetchLog(transport: ProtocolTransport) {
  const log: (Pick<TappedFetch, 'brokerId' | 'body'> & {
    response: Response['body'];
    recordBytes: number;
    bytes: number;
  })[] = [];
  const tapped = tapFetches(transport, async ({ brokerId, body, send }) => {
    const response = await send();
    const pieces = [
      ...fetch.encodeRequest(response.version, { correlationId: 0, clientId: 'sendonce' }, body),
      ...fetch.encodeResponse(response.version, 0, response.body),
    ];
    const bytes = pieces.reduce((sum, { length }) => sum + length, 0);
    log.push({ brokerId, body, response: response.body, recordBytes: recordBytesIn(response), bytes });
    return response;
  });
  return { log, transport: tapped };
}
