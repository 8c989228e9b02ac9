import { backoffMs as pauseMs, type Runtime } from '@sendonce/foundation';

/** The default backoff between a message's attempts. */
export const retryBackoff = { firstMs: 100, longestMs: 30_000 };

/**
 * Exponential backoff, as in the producer: doubles with each consecutive failure up to `longestMs`,
 * with ±20% jitter.
 */
export function backoffMs(
  failures: number,
  longestMs: number,
  runtime: Runtime,
  firstMs: number = retryBackoff.firstMs,
): number {
  return pauseMs({ retryBackoffMs: firstMs, retryBackoffMaxMs: longestMs }, failures, runtime.random());
}
