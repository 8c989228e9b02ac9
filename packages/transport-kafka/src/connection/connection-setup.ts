import { type Runtime, scheduleLastCall, TransportError } from '@sendonce/foundation';
import type { Connection } from './connection.ts';
import {
  addressText,
  type BrokerAddress,
  type ConnectionOpener,
  type OpenConnection,
  type WatchedConnection,
} from './connection-opener.ts';
import { negotiateVersions, requestClusterId } from './handshake.ts';

// Setting up a connection takes up to nine round trips: TCP, TLS, SASL, ApiVersions and Metadata. One timeout for all of
// them would lock the client out of a broker that is merely slow, so each step has its own.

export interface SetupTimeouts {
  /** The timeout of each step of the opener. */
  readonly openTimeoutMs: number;
  /** The timeout of each request that follows. */
  readonly handshakeTimeoutMs: number;
}

export interface SetupOptions extends SetupTimeouts {
  readonly address: BrokerAddress;
  readonly opener: ConnectionOpener;
  /** Whether the opener reports progress as soon as the address accepts the TCP connection. A user's opener need not. */
  readonly reportsAcceptance?: boolean | undefined;
  /** Whether each connection first learns its broker's cluster ID, which calls with a `clusterId` must match. */
  readonly checksCluster?: boolean | undefined;
}

export interface SetupPorts {
  readonly clock: Runtime;
  /** Ends the attempt. A timeout aborts it too. */
  readonly abort: AbortController;
  readonly wrap: (opened: OpenConnection) => Connection;
  /** A step has ended. It is never called after an abort. */
  readonly onProgress: () => void;
}

/** A setup timed out after the address may have accepted the connection, so perhaps only a response was lost. */
export class SilentSetupError extends TransportError {}

/** Opens a connection and negotiates API versions. It rejects with a `TransportError`, and then leaves nothing open. */
export async function setUpConnection(
  { address, opener, reportsAcceptance, openTimeoutMs, handshakeTimeoutMs, checksCluster }: SetupOptions,
  { clock, abort, wrap, onProgress }: SetupPorts,
): Promise<Connection> {
  const { signal } = abort;
  const name = addressText(address);
  let mayBeAccepted = !reportsAcceptance;
  const startTimeout = (timeoutMs: number): (() => void) =>
    scheduleLastCall(clock, timeoutMs, () => abort.abort(timeoutError(name, timeoutMs, mayBeAccepted)));
  let cancelTimeout: (() => void) | null = startTimeout(openTimeoutMs);
  const nextStep = (timeoutMs: number): void => {
    if (cancelTimeout === null) return;
    mayBeAccepted = true;
    cancelTimeout();
    cancelTimeout = startTimeout(timeoutMs);
    onProgress();
  };
  const cancel = (): void => {
    cancelTimeout?.();
    cancelTimeout = null;
  };
  let connection: Connection | undefined;
  const onAbort = (): void => {
    cancel();
    connection?.close(signal.reason as TransportError);
  };
  signal.addEventListener('abort', onAbort, { once: true });
  try {
    const opened: WatchedConnection = await opener.open(address, signal, () => nextStep(openTimeoutMs));
    connection = wrap(opened);
    signal.throwIfAborted();
    const nextRequest = (): void => nextStep(handshakeTimeoutMs);
    connection.brokerVersions = await negotiateVersions(connection, name, nextRequest);
    if (checksCluster) nextRequest();
    connection.markReady(checksCluster ? await requestClusterId(connection) : undefined);
    signal.throwIfAborted();
    if (connection.isClosed)
      throw new TransportError(`${name} closed the connection immediately after it was opened.`, {
        sent: 'no',
        code: 'CONNECTION_LOST',
      });
    opened.onSetUp?.();
    return connection;
  } catch (error) {
    connection?.close(error as TransportError);
    throw error;
  } finally {
    cancel();
    signal.removeEventListener('abort', onAbort);
  }
}

function timeoutError(address: string, timeoutMs: number, mayBeAccepted: boolean): TransportError {
  const Kind = mayBeAccepted ? SilentSetupError : TransportError;
  return new Kind(`Connection setup with ${address} timed out after ${timeoutMs} ms.`, {
    sent: 'no',
    code: 'CONNECTION_FAILED',
  });
}
