import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { ProtocolError } from '@sendonce/kafka-protocol/transport';

/** Whether the transport refused a request, without sending it, because the broker does not support its API. */
export function isUnsupportedApi(error: unknown): boolean {
  return error instanceof ProtocolError && error.errorCode === protocolErrorCodes.UNSUPPORTED_VERSION;
}
