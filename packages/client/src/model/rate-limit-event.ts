/** What a call's `rateLimit` has done, for telemetry. */
export interface RateLimitEvent {
  readonly groupId: string;
  readonly provider: string;
  /** The request was sent, its event waits for the rate limit, or the provider has responded with status 429. */
  readonly outcome: 'admitted' | 'postponed' | 'throttled';
  /** How long an admitted call has waited in its handler, or how long a 429 pauses the provider. */
  readonly durationMs: number | null;
}
