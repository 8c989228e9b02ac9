/**
 * A backlog's time counts from the client's first Fetch request. Counting from its start would add the many round trips that join a group.
 * Counting from its first record would omit the first response, and some clients decode 50 MB before they deliver a record.
 *
 * The clients have no common event for that request, and a proxy cannot read TLS, so this watches what the process writes to its sockets.
 * It stops at the first Fetch, and so costs nothing while the clock runs.
 */
import { Socket } from 'node:net';

const lengthBytes = 4;
const apiKeyBytes = 2;
const fetchApiKey = 1;

/** `written` is all that a connection has sent, and may end in the middle of a request. */
function hasFetch(written: Buffer): boolean {
  for (let at = 0; at + lengthBytes + apiKeyBytes <= written.length; at += lengthBytes + written.readUInt32BE(at)) {
    if (written.readInt16BE(at + lengthBytes) === fetchApiKey) return true;
  }
  return false;
}

/** Calls `onFetch` once. A native client has sockets of its own, so its requests are not seen. */
export function watchForFetch(onFetch: () => void): Disposable {
  const { write } = Socket.prototype;
  const writtenBySocket = new Map<Socket, Buffer>();
  const stop = (): void => {
    Socket.prototype.write = write;
  };
  Socket.prototype.write = function (this: Socket, chunk: Uint8Array | string, ...rest: unknown[]): boolean {
    if (typeof chunk !== 'string') {
      const written = Buffer.concat([writtenBySocket.get(this) ?? Buffer.alloc(0), chunk]);
      writtenBySocket.set(this, written);
      if (hasFetch(written)) {
        stop();
        onFetch();
      }
    }
    return Reflect.apply(write, this, [chunk, ...rest]);
  };
  return { [Symbol.dispose]: stop };
}
