// A lost response is retried after 3, 9, 21 and 45 s. Extra time for the first retry spares a slow broker further ones, but moves those
// moments to 3, 18, 48 and 51 s. So a request asks for it only if its deadline is far enough away to allow as many attempts either way.

/** Half the default request timeout. More would prolong the wait after two lost responses, and less would retry slow brokers twice. */
const extendedMs = 15_000;
/** The fifth attempt has begun by then, also after the backoffs between the attempts. */
const caughtUpAfterMs = 55_000;

// See rule T4.
/** How long the retry of a silent request may stay silent at least, given the time until its records or their transaction expire. */
export function retryWaitMs(remainingMs: number): number {
  return remainingMs < caughtUpAfterMs ? 0 : extendedMs;
}
