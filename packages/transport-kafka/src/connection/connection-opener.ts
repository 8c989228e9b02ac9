import type { Socket } from 'node:net';
import { TransportError, type WarningCode } from '@sendonce/foundation';

export interface BrokerAddress {
  readonly host: string;
  readonly port: number;
}

export const addressText = ({ host, port }: BrokerAddress) => `${host}:${port}`;

/** A connection that is ready for requests: connected and, if configured, encrypted and authenticated. */
export interface OpenConnection {
  readonly socket: Socket;
  /**
   * The underlying TCP socket. An abandoned connection is reset through it, so that unsent data is discarded rather
   * than delivered late. Omitting it for a TLS socket, which can only be closed, causes the warning
   * `SENDONCE_TLS_SOCKET`.
   * @defaultValue `socket`
   */
  readonly tcpSocket?: Socket | undefined;
  /**
   * Registers the listener for incoming data, starting at the first byte that the opener did not consume. Called once.
   * A chunk may be overwritten after the listener returns.
   */
  onData(listener: (chunk: Buffer) => void): void;
  /** If the socket can read into given memory: `nextSpace` is called after each chunk, and the next is read there unless it returns `null`. */
  readonly readInto?: ((nextSpace: () => Buffer | null) => void) | undefined;
  /** The SASL session lifetime reported by the broker (KIP-368), in milliseconds; 0 if the session does not expire. */
  readonly sessionLifetimeMs: number;
}

/** What the built-in opener returns. */
export interface WatchedConnection extends OpenConnection {
  /** Called once the broker has responded to the whole setup. If it does not, the opener's signal aborts instead. */
  readonly onSetUp?: (() => void) | undefined;
}

/** A new connection could not log in, which says nothing about the broker's other connections. */
export class LoginError extends TransportError {}

export const isTlsSocket = (socket: Socket): boolean => 'encrypted' in socket;

/**
 * Opens connections: TCP, TLS and authentication. A custom opener must reject with a `TransportError` that has `sent:
 * 'no'` and no secret in its message or cause; for invalid credentials, use the non-retriable code
 * `AUTHENTICATION_FAILED`, which the transport makes retriable once a connection has been opened. It must
 * release all resources of an attempt when `signal` aborts.
 */
export interface ConnectionOpener {
  /**
   * An opener that takes several round trips calls `onProgress` after each, which starts the timeout again. Until the first of those calls,
   * the transport may call `open` twice more, four seconds apart.
   */
  open(address: BrokerAddress, signal: AbortSignal, onProgress?: () => void): Promise<OpenConnection>;
}

/** Warns once if `opener` hides the TCP socket of a connection that `needsTcpSocket` for a reset. */
export function withResetWarning(
  opener: ConnectionOpener,
  needsTcpSocket: (socket: Socket) => boolean = isTlsSocket,
): ConnectionOpener {
  let hasWarned = false;
  return {
    open: async (address, signal, onProgress) => {
      const opened = await opener.open(address, signal, onProgress);
      if (hasWarned || !needsTcpSocket(opened.tcpSocket ?? opened.socket)) return opened;
      hasWarned = true;
      process.emitWarning(
        'A TLS socket was given without its TCP socket, so an abandoned connection may not be reset and can still deliver a request after its timeout. ' +
          'Let `socketFactory` return the TCP socket and set `ssl`, or let `connectionOpener` return it as `tcpSocket`.',
        { code: 'SENDONCE_TLS_SOCKET' satisfies WarningCode },
      );
      return opened;
    },
  };
}
