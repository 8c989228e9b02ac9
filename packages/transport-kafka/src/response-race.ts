import { type Runtime, scheduleLastCall } from '@sendonce/foundation';

// A lost response calls for a quick retry, a slow one for patience, and the two look the same. For a request that is safe to repeat, both
// happen: the request keeps its whole timeout, copies of it go out on new connections, and the first response is used.

/** A lost copy costs as much time as any other lost response. */
const copyEveryMs = 3_000;

export interface RaceResult<T> {
  readonly response: T;
  readonly isFromCopy: boolean;
}

// See rule T4 (a timeout resets the connection).
/**
 * Resolves with the first response to `original` or to a copy. Only the original's failure rejects, since a limit may refuse further
 * connections. A copy's signal aborts when the next copy starts or the race ends.
 */
export async function raceResponses<T>(
  clock: Runtime,
  original: Promise<T>,
  sendCopy: (signal: AbortSignal) => Promise<T>,
): Promise<RaceResult<T>> {
  const { promise, resolve, reject } = Promise.withResolvers<RaceResult<T>>();
  original.then((response) => resolve({ response, isFromCopy: false }), reject);
  let copy: AbortController | undefined;
  const startCopy = (): void => {
    cancelTimer = scheduleLastCall(clock, copyEveryMs, startCopy);
    copy?.abort();
    copy = new AbortController();
    sendCopy(copy.signal).then(
      (response) => resolve({ response, isFromCopy: true }),
      () => {},
    );
  };
  let cancelTimer = scheduleLastCall(clock, copyEveryMs, startCopy);
  try {
    return await promise;
  } finally {
    cancelTimer();
    copy?.abort();
  }
}
