import { StoreUnavailableError } from './errors.ts';

/**
 * A timeout that lets pending I/O run first. After a blocked event loop, Node runs timers before it
 * reads sockets, so a response that has already arrived would seem late. `callback` may still run
 * just after `clearTimeout`.
 */
export function setTimeoutAfterIo(delayMs: number, callback: () => void): NodeJS.Timeout {
  return setTimeout(() => setImmediate(callback), delayMs);
}

/** Rejects with {@link StoreUnavailableError} when `request` has not settled after `timeoutMs`; its own result is then dropped. */
export function withTimeout<T>(request: Promise<T>, timeoutMs: number, what: string): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeoutAfterIo(timeoutMs, () =>
      reject(new StoreUnavailableError(`${what} got no response within ${timeoutMs} ms`)),
    );
    // Node keeps one list of timers for each delay, and discards the list when its last timer is cleared, unless that timer is unreferenced.
    // So we call `unref` before clearing, which saves rebuilding the list for the next request.
    const stop = (): void => clearTimeout(timer.unref());
    const settled = Promise.resolve(request);
    settled.then(stop, stop);
    settled.then(resolve, reject);
  });
}
