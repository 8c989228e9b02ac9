/**
 * A timeout that lets pending I/O run first. After a blocked event loop, Node runs timers before it
 * reads sockets, so a response that has already arrived would seem late. `callback` may still run
 * just after `clearTimeout`.
 */
export function setTimeoutAfterIo(delayMs: number, callback: () => void): NodeJS.Timeout {
  return setTimeout(() => setImmediate(callback), delayMs);
}
