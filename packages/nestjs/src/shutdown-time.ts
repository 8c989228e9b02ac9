/**
 * Nest closes the strategy and then the module's client, so their timeouts add up. By default they share the 25 seconds of a client's
 * `close`, which fit the 30 that Kubernetes allows.
 */
import type { SendonceClient } from './options.ts';

export const defaultDrainTimeoutMs = 20_000;
const totalMs = 25_000;
/** However long the handlers took, the relay must release its lease, and the producer deliver their records. */
const leastMs = 5_000;

const spentMs = new WeakMap<SendonceClient, number>();

/** Notes how long a strategy on this client took to close. Nest closes several strategies at once, so the longest counts. */
export function noteClosingTime(client: SendonceClient, tookMs: number): void {
  spentMs.set(client, Math.max(tookMs, spentMs.get(client) ?? 0));
}

export function closingTimeLeftMs(client: SendonceClient): number {
  return Math.max(leastMs, Math.round(totalMs - (spentMs.get(client) ?? 0)));
}
