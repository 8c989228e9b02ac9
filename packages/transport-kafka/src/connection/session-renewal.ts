/**
 * Renewal never starts before this fraction of the session, so a threshold longer than the session cannot cause a
 * renewal loop.
 */
const latestShare = 0.8;
const shortestPauseMs = 100;

/** Time from the start of a session until its replacement is opened. */
export function renewAfterMs(sessionLifetimeMs: number, thresholdMs: number): number {
  return Math.max(0, Math.round(Math.max(sessionLifetimeMs - thresholdMs, sessionLifetimeMs * latestShare)));
}

/** Backoff after a failed renewal; null if the session expires too soon for a retry. */
export function retryRenewalAfterMs(leftMs: number): number | null {
  const pauseMs = Math.round(leftMs / 3);
  return pauseMs < shortestPauseMs ? null : pauseMs;
}
