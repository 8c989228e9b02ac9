import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { Rng } from '../../rng.ts';
import type { World } from '../world.ts';

export interface PayoutsPlan {
  readonly partitions: number;
  readonly orders: number;
  readonly instances: number;
  /** With `leases`, the call records are in a lease store, and the handler has no transaction. */
  readonly store: 'postgres' | 'leases';
  readonly failures: 'attempts' | 'retry topics' | 'held keys';
  /** What the handler does at night. To postpone is to publish the order anew, which gives it another call key. */
  readonly atNight: 'waits' | 'waits inside the call' | 'postpones';
  /** Which errors of the instant rail make the handler try the standard rail. */
  readonly fallsBack: 'after a 503' | 'after any error';
  /** Whether `onGiveUp` asks for the earlier calls before it refunds. */
  readonly hook: 'careful' | 'careless';
}

export interface PayoutsWorld extends World {
  readonly plan: PayoutsPlan;
}

export function planPayouts(seed: number): PayoutsPlan {
  const runtime = createSimulatedRuntime({ seed }).fork('plan');
  const rng = new Rng(() => runtime.random());
  const store = rng.pick(['postgres', 'leases'] as const);
  return {
    partitions: rng.int(1, 3),
    orders: rng.int(14, 20),
    instances: rng.int(2, 3),
    store,
    failures: rng.pick(['attempts', 'retry topics', 'held keys'] as const),
    // Only a transaction ties a postponement to its event. Without one, a rerun by day would pay beside it.
    atNight: rng.pick(['waits', 'waits inside the call', store === 'postgres' ? 'postpones' : 'waits'] as const),
    fallsBack: rng.pick(['after a 503', 'after any error'] as const),
    hook: rng.pick(['careful', 'careless'] as const),
  };
}
