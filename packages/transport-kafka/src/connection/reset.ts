import type { Socket } from 'node:net';

/**
 * Ends a TCP connection and drops what the peer has not received. After `destroy()` the system would go on delivering it, for many
 * seconds when the path fails and comes back.
 */
export function reset(tcpSocket: Socket): void {
  // One that is not there yet has sent nothing, and Node would wait for it.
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
