import type { ProtocolTransport, TransportError } from '@sendonce/producer-core/transport';

/**
 * Wraps a transport so that a request fails with the error that `refusalOf` returns for it, and is sent if that is `null`. `api` is the
 * request's Kafka API key, or `'metadata'`. Produce and InitProducerId requests are always sent.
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
