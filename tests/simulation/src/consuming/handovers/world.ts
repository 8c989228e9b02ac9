import type { SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { MemoryCluster } from '@sendonce/transport-memory';
import type { Coverage } from '../../coverage.ts';
import { Rng } from '../../rng.ts';
import type { Trace } from '../../trace.ts';
import type { SimulatedDatabase } from '../database.ts';
import type { HandoverLedger } from './ledger.ts';
import type { HandoverPlan } from './plan.ts';

export const topic = 'orders';

/** What the parts of one run share. */
export interface HandoverWorld {
  readonly plan: HandoverPlan;
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  readonly database: SimulatedDatabase;
  /** The ledger of each partition. */
  readonly ledgers: readonly HandoverLedger[];
  readonly coverage: Coverage;
  readonly trace: Trace;
  readonly report: (property: string, message: string) => void;
  /** The top of `run-seed.ts` describes the phases. */
  phase: 'deploying' | 'quiet' | 'catching up';
  /** When a member last sent a join, or gained or gave up a partition. */
  rebalancedAtMs: number;
  /** The generations that have assigned partitions in the quiet phase. */
  readonly quietGenerations: Set<number>;
}

export function rngOf(world: HandoverWorld, name: string): Rng {
  const stream = world.runtime.fork(name);
  return new Rng(() => stream.random());
}

/** Each record's timestamp follows from its offset, so the ledger knows where a seek to a `Date` ends. */
export function timestampOf(offset: number): number {
  return 1_000_000 + offset;
}
