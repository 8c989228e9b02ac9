import type { ProducerHooks } from '@sendonce/producer-core';
import type { Coverage } from './coverage.ts';
import type { Environment } from './environment.ts';
import type { Violation } from './evidence.ts';
import type { Leases } from './leases.ts';
import type { Ledger, Session } from './ledger.ts';
import type { TopicIncarnations } from './topic-incarnations.ts';
import type { Trace } from './trace.ts';
import type { SimulatedNetwork } from './wire/simulated-network.ts';

/** What the parts of one run share. */
export interface World extends Environment {
  readonly topics: TopicIncarnations;
  /** Where producers reach the cluster over connections, and not by the memory broker's transport. */
  readonly network: SimulatedNetwork | null;
  readonly ledger: Ledger;
  /** `null` unless the plan has relays. */
  readonly leases: Leases | null;
  readonly coverage: Coverage;
  readonly trace: Trace;
  /** What an observer learns of a session's producer. */
  hooksFor(session: Session): ProducerHooks;
  /** Notes a property that did not hold, as far as it is seen during the run. */
  report(violation: Violation): void;
}

export function pause(world: World, durationMs: number): Promise<void> {
  return new Promise((resolve) => world.runtime.schedule(durationMs, resolve));
}
