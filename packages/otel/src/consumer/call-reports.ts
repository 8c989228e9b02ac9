import { trace } from '@opentelemetry/api';
import { BoundedLabel } from '../metrics/bounded-label.ts';
import type { Metrics } from '../metrics/metrics.ts';
import { own } from '../semconv.ts';

/** The client's report of what a call's `rateLimit` has done. */
export interface ObservedRateLimit {
  readonly groupId: string;
  readonly provider: string;
  readonly outcome: 'admitted' | 'postponed' | 'throttled';
  readonly durationMs: number | null;
}

/** A provider's name may contain a tenant's. */
const providersMax = 50;

/** Counts what the client reports about calls, and adds it to the active span: the call's, or after a commit the attempt's. */
export class CallReports {
  readonly #metrics: Metrics;
  readonly #groups: BoundedLabel;
  readonly #providers = new BoundedLabel(providersMax);

  constructor(metrics: Metrics, groups: BoundedLabel) {
    this.#metrics = metrics;
    this.#groups = groups;
  }

  rateLimit({ groupId, provider, outcome, durationMs }: ObservedRateLimit): void {
    this.#metrics.count('rateLimitedCalls', 1, this.#groups.of(groupId), this.#providers.of(provider), outcome);
    const duration = outcome === 'throttled' ? own.rateLimitPauseMs : own.rateLimitWaitMs;
    trace.getActiveSpan()?.setAttributes({
      [own.callProvider]: provider,
      [own.rateLimitOutcome]: outcome,
      ...(durationMs !== null && { [duration]: Math.round(durationMs) }),
    });
  }

  inDoubt(groupId: string): void {
    this.#metrics.count('callsInDoubt', 1, this.#groups.of(groupId));
    trace.getActiveSpan()?.setAttribute(own.callInDoubt, true);
  }

  unsettled(groupId: string): void {
    this.#metrics.count('unsettledCalls', 1, this.#groups.of(groupId));
    trace.getActiveSpan()?.setAttribute(own.callUnsettled, true);
  }
}
