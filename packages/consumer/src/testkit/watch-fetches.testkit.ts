import { fetch } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { changedTransport } from './changed-transport.testkit.ts';

/**
 * Passes the record bytes of each Fetch response to `onRecords` before the consumer sees them, so that a test can inspect or corrupt them.
 */
export function watchFetches(
  transport: ProtocolTransport,
  onRecords: (records: Uint8Array) => void,
): ProtocolTransport {
  const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
    const response = await transport.request(brokerId, api, body, options);
    if (api.key !== fetch.key) return response;
    const { responses } = response.body as unknown as ReturnType<typeof fetch.decodeResponse>['body'];
    for (const { partitions } of responses)
      for (const { records } of partitions) for (const piece of records ?? []) onRecords(piece);
    return response;
  };
  return changedTransport(transport, { request });
}
