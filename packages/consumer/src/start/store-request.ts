import { labelOf, type Runtime, SendonceError, within, withoutPauses, withSummary } from '@sendonce/foundation';
import { noResponseError, textOf } from '../observe/error-text.ts';

/** The deduplicator's store has not answered a request on which a start depends. */
export class StoreRequestError extends SendonceError {
  constructor(cause: unknown) {
    const lead = 'Cannot read the offsets stored in the dedup database: ';
    super(lead + textOf(cause), { code: 'OFFSETS_UNKNOWN', retriable: true, cause });
    withSummary(this, lead + labelOf(cause));
  }
}

/**
 * Returns the timeout after `failures` failed attempts. The first is short, because a server that has vanished does not reset its
 * connections.
 */
export function storeTimeoutMs(failures: number): number {
  return Math.min(30_000, 5_000 * 2 ** failures);
}

/** @throws {StoreRequestError} */
export async function askStore<T>(request: () => Promise<T>, timeoutMs: number, runtime: Runtime): Promise<T> {
  try {
    const response = request();
    const hasResponded = await within(timeoutMs, Promise.allSettled([response]), withoutPauses(runtime));
    if (!hasResponded) throw noResponseError(timeoutMs);
    return await response;
  } catch (cause) {
    throw new StoreRequestError(cause);
  }
}
