import { StoreUnavailableError } from './errors.ts';

/**
 * A timeout that lets pending I/O run first. After a blocked event loop, Node runs timers before it
 * reads sockets, so a response that has already arrived would seem late. `callback` may still run
 * just after `clearTimeout`.
 */
export function setTimeoutAfterIo(delayMs: number, callback: () => void): NodeJS.Timeout {
  return setTimeout(() => setImmediate(callback), delayMs);
}

/**
 * Rejects with {@link StoreUnavailableError} when `request` has not settled after `timeoutMs`; its own result is then dropped. `errorOf`
 * replaces the request's own error, which saves the caller a further promise. It must not throw.
 */
export function withTimeout<T>(
  request: Promise<T>,
  timeoutMs: number,
  what: string,
  errorOf?: (cause: unknown) => unknown,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeoutAfterIo(timeoutMs, () => reject(noResponseError(what, timeoutMs)));
    // Node keeps one list of timers for each delay, and discards the list when its last timer is cleared, unless that timer is unreferenced.
    // So we call `unref` before clearing, which saves rebuilding the list for the next request.
    Promise.resolve(request).then(
      (response) => {
        clearTimeout(timer.unref());
        resolve(response);
      },
      (cause: unknown) => {
        clearTimeout(timer.unref());
        reject(errorOf === undefined ? cause : errorOf(cause));
      },
    );
  });
}

export function noResponseError(what: string, timeoutMs: number): StoreUnavailableError {
  return new StoreUnavailableError(`${what} got no response within ${timeoutMs} ms`);
}
