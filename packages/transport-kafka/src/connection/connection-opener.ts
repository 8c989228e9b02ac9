import type { Socket } from 'node:net';

export interface BrokerAddress {
  readonly host: string;
  readonly port: number;
}

export const addressText = ({ host, port }: BrokerAddress) => `${host}:${port}`;

/** A connection that is ready for requests: connected, encrypted where asked for, authenticated where asked for. */
export interface OpenConnection {
  readonly socket: Socket;
  /**
   * The socket of the operating system: `socket` itself, or the one below it where that is TLS. A connection that is given up is
   * reset here, so that what the broker has not received yet is dropped and not delivered later. Default: `socket`.
   * Omitting it for a TLS socket is deprecated and causes the warning `SENDONCE_TLS_SOCKET`: such a socket can only be closed.
   */
  readonly tcpSocket?: Socket | undefined;
  /**
   * Hands on bytes as they arrive, from the first one that the opener did not use itself. A chunk may be overwritten after the
   * call. Called once.
   */
  onData(listener: (chunk: Buffer) => void): void;
  /** How long the broker lets this session live (KIP-368), in milliseconds; 0 when it did not say. */
  readonly sessionLifetimeMs: number;
}

export const isTlsSocket = (socket: Socket): boolean => 'encrypted' in socket;

/**
 * Opens connections: TCP, TLS, and credentials where a listener wants some. Whoever writes another opener provides this, and
 * rejects with a `TransportError` whose `sent` is `'no'` (code `AUTHENTICATION_FAILED` and not retriable where credentials are
 * wrong), without a secret in its message or cause. After `signal` aborts, nothing of the attempt may be left.
 */
export interface ConnectionOpener {
  open(address: BrokerAddress, signal: AbortSignal): Promise<OpenConnection>;
}

/** Warns once if `opener` hides the TCP socket of a TLS connection, since only a TCP socket can be reset. */
export function withResetWarning(opener: ConnectionOpener): ConnectionOpener {
  let hasWarned = false;
  return {
    open: async (address, signal) => {
      const opened = await opener.open(address, signal);
      if (hasWarned || !isTlsSocket(opened.tcpSocket ?? opened.socket)) return opened;
      hasWarned = true;
      process.emitWarning(
        'A TLS socket was given without its TCP socket, so an abandoned connection cannot be reset and may still deliver a request after its timeout. ' +
          'Let `socketFactory` return the TCP socket and set `ssl`, or let `connectionOpener` return it as `tcpSocket`.',
        { type: 'DeprecationWarning', code: 'SENDONCE_TLS_SOCKET' },
      );
      return opened;
    },
  };
}
