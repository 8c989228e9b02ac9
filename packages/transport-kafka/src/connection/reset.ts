import type { Socket } from 'node:net';

/**
 * Resets a TCP connection, discarding unsent data. After `destroy()` the operating system would keep delivering it,
 * possibly many seconds later when a failed network path recovers.
 */
export function reset(tcpSocket: Socket): void {
  // A connecting socket has sent nothing, and Node would defer the reset until it connects.
  if (tcpSocket.connecting) {
    tcpSocket.destroy();
    return;
  }
  try {
    tcpSocket.resetAndDestroy();
  } catch {
    tcpSocket.destroy(); // a local pipe, whose data has already arrived, or a TLS socket, which cannot be reset
  }
}
