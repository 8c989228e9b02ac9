import type { createClient } from '@sendonce/client';
import type { ServiceDatabase } from '../database.ts';
import type { Provider } from '../provider.ts';
import type { World } from '../world.ts';
import type { Disruption, Order, Outcome } from './audit.ts';
import type { HoldingPlan } from './plan.ts';

export const topic = 'orders';
export const groupId = 'ledger';
export const deadLetterTopic = 'ledger.dlq';

/** An order, with what its handler and the operator have done so far. */
export interface LiveOrder extends Order {
  readonly timestamp: number;
  attempts: number;
  isFixed: boolean;
  isSkipped: boolean;
  isExpired: boolean;
}

export interface EarlierRelease {
  readonly createClient: typeof createClient;
}

/** The state of the outage in `outage.ts`. */
export interface Outage {
  /** Of the members that start from now on. */
  readonly concurrency: number;
  isDown: boolean;
  requests: number;
  readonly failed: Set<LiveOrder>;
  /** The orders whose effects have committed. */
  readonly finished: Set<LiveOrder>;
}

export interface HoldingWorld extends World {
  readonly plan: HoldingPlan;
  readonly database: ServiceDatabase;
  readonly provider: Provider | null;
  /** What a rollback deploys; `null` for this release without `holdKeys`. */
  readonly earlier: EarlierRelease | null;
  /** By name, in the order in which they were sent. */
  readonly orders: Map<string, LiveOrder>;
  /** The skips that members without a dead-letter topic have reported. */
  readonly drops: Outcome[];
  readonly disruptions: Disruption[];
  outage: Outage | null;
}

/** Returns the disruption, so that the caller can extend it. */
export function noteDisruption({ runtime, disruptions }: HoldingWorld, kind: Disruption['kind'], ms = 0): Disruption {
  const fromMs = runtime.wallClockMs();
  const disruption = { kind, fromMs, toMs: fromMs + ms };
  disruptions.push(disruption);
  return disruption;
}
