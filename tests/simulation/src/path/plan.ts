import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { Rng } from '../rng.ts';

/**
 * How a service deduplicates, which also decides how it recovers from a failover: `offsets` stores them with the effects and rewinds by
 * itself, `keys` is rewound by an operator, and `leases` keeps its keys elsewhere, so its database must lose nothing.
 */
export type DedupMode = 'offsets' | 'keys' | 'leases';

export interface ServicePlan {
  readonly mode: DedupMode;
  readonly groupProtocol: 'classic' | 'consumer';
  readonly instances: number;
  /** The chance that a handler throws after its writes, for each message. */
  readonly failureChance: number;
}

export interface PathPlan {
  readonly partitions: number;
  readonly orders: number;
  /** The share of orders that another system sends without a key, so that their position is their key. */
  readonly keylessShare: number;
  /** Whether producers have an `idempotencyKey` function, which reads the record key. */
  readonly hasKeyFunction: boolean;
  readonly shopInstances: number;
  /** Whether the ledger charges orders through `call`, which rules out batches. */
  readonly hasCalls: boolean;
  readonly ledger: ServicePlan;
  readonly bank: ServicePlan;
}

export function planPath(seed: number): PathPlan {
  const runtime = createSimulatedRuntime({ seed }).fork('plan');
  const rng = new Rng(() => runtime.random());
  const service = (modes: readonly DedupMode[]): ServicePlan => ({
    mode: rng.pick(modes),
    groupProtocol: rng.pick(['classic', 'consumer'] as const),
    instances: rng.int(1, 2),
    failureChance: rng.pick([0.05, 0.3]),
  });
  return {
    partitions: rng.int(1, 3),
    orders: rng.int(8, 14),
    keylessShare: rng.pick([0, 0.3, 0.6]),
    hasKeyFunction: rng.chance(0.7),
    ledger: service(['offsets', 'offsets', 'keys', 'leases']),
    bank: service(['offsets', 'keys']),
    shopInstances: rng.int(1, 2),
    hasCalls: rng.chance(0.7),
  };
}
