import type { ResolvedOptions } from '../options.ts';

/** Half the default request timeout. More would prolong the wait after two lost responses, and less would retry slow brokers twice. */
const longestMs = 15_000;

// See rule T4.
/**
 * How long a silent request's retry may stay silent, in case the broker is only slow. The wait shrinks with a timeout that is shorter than
 * its default, so that the timeout still has room for several lost responses.
 */
export function retryWaitMs({ deliveryTimeoutMs, transactionTimeoutMs }: ResolvedOptions): number {
  return Math.min(longestMs, deliveryTimeoutMs / 8, transactionTimeoutMs / 4);
}
