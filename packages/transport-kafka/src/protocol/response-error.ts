import { protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
import { ProtocolError } from '@sendonce/kafka-protocol/transport';

const retriableErrors = new Set<number>([
  protocolErrorCodes.LEADER_NOT_AVAILABLE,
  protocolErrorCodes.REQUEST_TIMED_OUT,
  protocolErrorCodes.NETWORK_EXCEPTION,
  protocolErrorCodes.COORDINATOR_LOAD_IN_PROGRESS,
  protocolErrorCodes.COORDINATOR_NOT_AVAILABLE,
  protocolErrorCodes.NOT_COORDINATOR,
  protocolErrorCodes.NOT_CONTROLLER,
  protocolErrorCodes.REBOOTSTRAP_REQUIRED,
]);

/** Builds the error for a response's top-level error code. */
export function responseError(request: string, errorCode: number, whatToDo = ''): ProtocolError {
  const name = protocolErrorName(errorCode);
  return new ProtocolError(`The broker rejected ${request}: ${name} (${errorCode}).${whatToDo}`, errorCode, {
    retriable: retriableErrors.has(errorCode),
  });
}
