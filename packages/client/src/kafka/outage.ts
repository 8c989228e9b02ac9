import { TransportError } from '@sendonce/kafka-protocol/common';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';

/** Waiting may help, unlike with wrong credentials. */
export function isOutage(error: unknown): error is TransportError {
  return error instanceof TransportError && error.retriable;
}

/** Lets a consumer start during an outage. Once started, it retries every request and reports the outage itself. */
export function ignoreOutageAtStart(transport: ProtocolTransport): void {
  const connect = transport.connect.bind(transport);
  transport.connect = (signal) =>
    connect(signal).catch((error: unknown) => {
      if (!isOutage(error)) throw error;
    });
}
