/** How long a broker may stay silent after a request, as in Java's client. */
export const defaultRequestTimeoutMs = 30_000;
/**
 * The longest throttle time that is honoured, so that an absurd one cannot stop a client or hide an outage for days. It is far above what a
 * quota causes, and a broker that still throttles afterwards reports it again.
 */
export const longestThrottleMs = 300_000;
