/** As in Java's client, renewal starts at 85 to 95% of the session: Amazon MSK ends sessions before it said it would. */
const latestShare = 0.95;
/** Connections that were opened together are not renewed together. */
const jitterShare = 0.1;
/** Limits the threshold, so that one longer than the session cannot cause a renewal loop. */
const thresholdShareMax = 0.2;
const shortestPauseMs = 100;

/** Time from the start of a session until its replacement is opened. `random` is in [0, 1). */
export function renewAfterMs(sessionLifetimeMs: number, thresholdMs: number, random: number): number {
  const byThreshold = 1 - Math.min(thresholdMs / sessionLifetimeMs, thresholdShareMax);
  return Math.round(sessionLifetimeMs * (Math.min(latestShare, byThreshold) - jitterShare * random));
}

/** Backoff after a failed renewal; null if the session expires too soon for a retry. */
export function retryRenewalAfterMs(leftMs: number): number | null {
  const pauseMs = Math.round(leftMs / 3);
  return pauseMs < shortestPauseMs ? null : pauseMs;
}
