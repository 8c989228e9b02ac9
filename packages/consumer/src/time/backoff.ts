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

/**
 * The longest backoff after a failed commit that a partition's messages wait for. It also limits the wait for the commit that records a new
 * owner's start, by which crashes are counted (see `partition/crashes.ts`).
 */
export const commitBackoffMs = 1_000;
