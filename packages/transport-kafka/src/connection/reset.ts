import type { Socket } from 'node:net';
import { isTlsSocket } from './connection-opener.ts';

interface TcpHandle {
  close: unknown;
  readonly reset?: unknown;
}

/** Node has no API that resets a TLS socket. The handle beneath one is undocumented, so a platform may lack it. */
function tcpHandleUnder(tlsSocket: Socket): TcpHandle | null {
  const handle = (tlsSocket as { _handle?: { _parent?: TcpHandle } | null })._handle?._parent;
  return typeof handle?.reset === 'function' ? handle : null;
}

export const canReset = (socket: Socket): boolean => !isTlsSocket(socket) || tcpHandleUnder(socket) !== null;

/**
 * Resets a TCP connection, discarding unsent data. After `destroy()` the operating system would keep delivering it,
 * possibly many seconds later when a failed network path recovers.
 */
export function reset(socket: Socket): void {
  // A connecting socket has sent nothing, and Node would defer the reset until it connects.
  if (socket.connecting) {
    socket.destroy();
    return;
  }
  // During a shutdown the reset would fail, and leave the handle open.
  const handle = isTlsSocket(socket) && !socket.writableEnded ? tcpHandleUnder(socket) : null;
  if (handle !== null) handle.close = handle.reset;
  try {
    socket.resetAndDestroy();
  } catch {
    socket.destroy(); // a local pipe, whose data has already arrived, or a TLS socket, which now closes its handle
  }
}
