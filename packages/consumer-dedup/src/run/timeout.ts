import { StoreUnavailableError } from '../model/errors.ts';
import { setTimeoutAfterIo } from './timeout-after-io.ts';

/** Rejects with {@link StoreUnavailableError} when `request` has not settled after `timeoutMs`; its own result is then dropped. */
export async function withTimeout<T>(request: Promise<T>, timeoutMs: number, what: string): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeoutAfterIo(timeoutMs, () =>
      reject(new StoreUnavailableError(`${what} got no response within ${timeoutMs} ms; do not commit the offset`)),
    );
  });
  // When the timer wins, a later rejection of the request has no one else to handle it.
  request.catch(() => undefined);
  try {
    return await Promise.race([request, late]);
  } finally {
    clearTimeout(timer);
  }
}
