import { type AnyErrorCode, TransportError } from '@sendonce/foundation';
import { LoginError } from './connection/connection-opener.ts';

/** A request that waits for its connection may time out before the connection attempt does. */
const unreachableCodes: readonly AnyErrorCode[] = ['CONNECTION_FAILED', 'REQUEST_TIMEOUT'];

/**
 * Adds the address's origin to the error of a link that has never connected. The address comes from the cluster's metadata, so users do not
 * find it in their own settings. A stopped broker fails in the same way as a wrong address, so the advice covers both.
 */
export function withListenerAdvice(error: Error, brokerId: number): Error {
  if (!(error instanceof TransportError) || error instanceof LoginError || !unreachableCodes.includes(error.code))
    return error;
  const { message, sent, kind, code, retriable, cause } = error;
  const advice = `Broker ${brokerId} advertises this address. If it is running, check that its advertised.listeners can be reached from here.`;
  return new TransportError(`${message} ${advice}`, { sent, kind, code, retriable, cause });
}
