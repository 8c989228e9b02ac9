export interface RetryPolicyOptions {
  /** The first delay. */
  readonly retryBackoffMs: number;
  /** The longest delay. */
  readonly retryBackoffMaxMs: number;
}

const jitter = 0.2;

/**
 * The delay before attempt `failures + 1`: exponential backoff from `retryBackoffMs` to `retryBackoffMaxMs`, with ±20% jitter.
 */
export function backoffMs(
  { retryBackoffMs, retryBackoffMaxMs }: RetryPolicyOptions,
  failures: number,
  random: number,
): number {
  const doublings = Math.min(Math.max(0, failures - 1), 30);
  const base = Math.min(retryBackoffMaxMs, retryBackoffMs * 2 ** doublings);
  return base * (1 - jitter + 2 * jitter * random);
}
