import type { SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { MemoryCluster } from '@sendonce/transport-memory';
import type { Coverage } from '../coverage.ts';
import type { Trace } from '../trace.ts';
import type { SimulatedNetwork } from '../wire/simulated-network.ts';
import type { SlowNetwork } from '../wire/slow-network.ts';
import type { SimulatedDatabase } from './database.ts';
import type { MessageLedger } from './message-ledger.ts';
import type { ConsumingPlan } from './plan.ts';
import type { RunningMember } from './running-member.ts';

export const groupId = 'ledger';
/** Where handlers write in transactions. */
export const resultsTopic = 'results';
export const quiet = { info: (): void => {}, warn: (): void => {} };

/** What the parts of one run share. */
export interface ConsumingWorld {
  readonly plan: ConsumingPlan;
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  /** Where members reach the cluster over connections, by the transport that ships. */
  readonly network: SimulatedNetwork | null;
  /** Replaces `network` in the `slow` mode. */
  readonly slowNetwork: SlowNetwork | null;
  readonly ledger: MessageLedger;
  readonly coverage: Coverage;
  readonly trace: Trace;
  /** Used where the plan's `effects` are `database`. */
  readonly database: SimulatedDatabase;
  /** Those that have started, and are neither closed nor killed. */
  readonly members: Set<RunningMember>;
  /** Whether a dynamic member has started since the last one was closed or killed. */
  readonly turnover: { hasNewcomer: boolean };
  /** When a closing member gave up on its LeaveGroup request. The group then waits for that member's session to expire. */
  readonly leaveFailedAtMs: number[];
  /** Faults of brokers, requests and the database. */
  readonly disturbances: { ongoing: number; endedAtMs: number };
}

export function pauseFor({ runtime }: Pick<ConsumingWorld, 'runtime'>, durationMs: number): Promise<void> {
  return new Promise((resolve) => void runtime.schedule(durationMs, resolve));
}
