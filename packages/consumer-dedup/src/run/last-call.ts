/**
 * Calls `callback` after `delayMs`, to give something up or to look whether it must be: what has arrived by then is read first. After the
 * event loop was blocked, Node runs timers before it reads its sockets, and an answer that lay there would come too late. `callback` may be
 * called once more just after `clearTimeout`.
 */
export function scheduleLastCall(delayMs: number, callback: () => void): NodeJS.Timeout {
  return setTimeout(() => setImmediate(callback), delayMs);
}
