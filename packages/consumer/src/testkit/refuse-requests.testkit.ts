import type { ProtocolTransport, TransportError } from '@sendonce/producer-core/transport';

/**
 * A transport whose requests fail as long as `refusalOf` says why: of all brokers, or of some of their responses only. `api` is the kind of request,
 * as in the protocol's tables.
 */
export function refuseRequests(
  transport: ProtocolTransport,
  refusalOf: (api: number | 'metadata') => TransportError | null,
): ProtocolTransport {
  const check = (api: number | 'metadata'): void => {
    const refusal = refusalOf(api);
    if (refusal !== null) throw refusal;
  };
  return {
    connect: (signal) => transport.connect(signal),
    close: () => transport.close(),
    initProducerId: () => transport.initProducerId(),
    produce: (brokerId, request) => transport.produce(brokerId, request),
    metadata: async (topics, options) => {
      check('metadata');
      return transport.metadata(topics, options);
    },
    request: async (brokerId, api, body, options) => {
      check(api.key);
      return transport.request(brokerId, api, body, options);
    },
  };
}
