import { once } from 'node:events';
import { connect as connectTcp, isIP, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { type BrokerAddress, isTlsSocket, type OpenConnection } from './connection/connection-opener.ts';
import { reset } from './connection/reset.ts';

/**
 * Creates a TCP socket and calls `onConnect` once it is connected. Returning a TLS socket is deprecated and causes the
 * warning `SENDONCE_TLS_SOCKET`.
 */
export type SocketFactory = (address: {
  readonly host: string;
  readonly port: number;
  /** Undefined, since TLS is added afterwards. A factory that then throws or returns a TLS socket is called again with the `ssl` option. */
  readonly ssl: ConnectionOptions;
  readonly onConnect: () => void;
}) => Socket;

export interface DialOptions {
  readonly ssl?: boolean | ConnectionOptions | undefined;
  readonly socketFactory?: SocketFactory | undefined;
  /** Includes the TLS handshake. */
  readonly connectionTimeoutMs: number;
}

/** A connection on which no Kafka request has been sent. */
export type Dialled = Omit<OpenConnection, 'sessionLifetimeMs'> & { readonly tcpSocket: Socket };

const readBufferBytes = 64 * 1024;
const keepAliveDelayMs = 60_000;

/**
 * Connects over TCP and adds TLS if configured. TLS is added here even with a `socketFactory`, because a reset needs
 * the TCP socket. Rejects with the socket's error or the signal's reason, leaving nothing open.
 */
export async function dial(address: BrokerAddress, options: DialOptions, signal: AbortSignal): Promise<Dialled> {
  signal.throwIfAborted();
  const { connectionTimeoutMs, ssl } = options;
  const limit = AbortSignal.any([signal, AbortSignal.timeout(connectionTimeoutMs)]);
  const connected = Promise.withResolvers<void>();
  const plain = openTcp(address, options, connected.resolve);
  try {
    await untilReady(plain.socket, connected.promise, limit);
    if (!ssl || isTlsSocket(plain.socket)) return plain;
    const secured = Promise.withResolvers<void>();
    const serverName = isIP(address.host) ? {} : { servername: address.host };
    const socket = connectTls(
      { host: address.host, ...serverName, ...(ssl === true ? {} : ssl), socket: plain.tcpSocket },
      secured.resolve,
    );
    await untilReady(socket, secured.promise, limit);
    return { socket, tcpSocket: plain.tcpSocket, onData: (listener) => socket.on('data', listener) };
  } catch (error) {
    reset(plain.tcpSocket);
    signal.throwIfAborted();
    throw limit.aborted ? new Error(`timed out after ${connectionTimeoutMs} ms`) : error;
  }
}

/** Uses the `socketFactory` if there is one. Our own plaintext sockets reuse a single read buffer. */
function openTcp({ host, port }: BrokerAddress, { socketFactory, ssl }: DialOptions, onConnect: () => void): Dialled {
  const base = { host, port, noDelay: true, keepAlive: true, keepAliveInitialDelay: keepAliveDelayMs };
  if (socketFactory || ssl) {
    const socket =
      (socketFactory && callFactory(socketFactory, { host, port, onConnect }, ssl)) ?? connectTcp(base, onConnect);
    socket.setNoDelay(true);
    return { socket, tcpSocket: socket, onData: (listener) => socket.on('data', listener) };
  }
  let onData: (chunk: Buffer) => void = () => {};
  let nextSpace = (): Buffer | null => null;
  const readBuffer = Buffer.allocUnsafeSlow(readBufferBytes);
  const onread = {
    buffer: () => nextSpace() ?? readBuffer,
    callback: (bytes: number, buffer: Uint8Array) => {
      onData((buffer as Buffer).subarray(0, bytes));
      return true;
    },
  };
  const socket = connectTcp({ ...base, onread }, onConnect);
  return {
    socket,
    tcpSocket: socket,
    onData: (listener) => {
      onData = listener;
    },
    readInto: (given) => {
      nextSpace = given;
    },
  };
}

/** Asks for a TCP socket. A factory that can only make TLS sockets needs the TLS options, which kafkajs always passes. */
function callFactory(
  factory: SocketFactory,
  target: Omit<Parameters<SocketFactory>[0], 'ssl'>,
  ssl: DialOptions['ssl'],
): Socket {
  try {
    const socket = factory({ ...target, ssl: undefined as never });
    if (!ssl || !isTlsSocket(socket)) return socket;
    socket.on('error', () => {}).destroy();
  } catch (error) {
    if (!ssl) throw error;
  }
  return factory({ ...target, ssl: ssl === true ? {} : ssl });
}

/** Resolves with `ready`; rejects if the socket closes or the signal aborts first. */
export async function untilReady<T>(socket: Socket, ready: Promise<T>, signal: AbortSignal): Promise<T> {
  socket.on('error', () => {}); // later errors belong to the next listener, but an unhandled one would crash the process
  const ended = once(socket, 'close', { signal }).then(() => {
    throw new Error('the connection was closed');
  });
  return await Promise.race([ready, ended]);
}
