import { consumerGroupHeartbeat } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';

/**
 * Calls `onRepeated` when a KIP-848 member joins again while its earlier join is still under way. If the earlier one arrives last, the
 * coordinator takes it for a new start and fences the member, which guarantees.md states as a limit.
 */
export function watchJoins(transport: ProtocolTransport, onRepeated: () => void): ProtocolTransport {
  let pending = 0;
  const request: ProtocolTransport['request'] = (brokerId, api, body, options) => {
    const response = transport.request(brokerId, api, body, options);
    if (api.key === consumerGroupHeartbeat.key && Reflect.get(body, 'memberEpoch') === 0) {
      if (pending++ > 0) onRepeated();
      const end = (): void => void pending--;
      response.then(end, end);
    }
    return response;
  };
  return { ...transport, request };
}
