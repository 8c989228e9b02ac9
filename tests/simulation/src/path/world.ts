import type { SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { MemoryCluster } from '@sendonce/transport-memory';
import type { Coverage } from '../coverage.ts';
import type { Rng } from '../rng.ts';
import type { PathPlan } from './plan.ts';

/** What every scenario runs on. */
export interface World {
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  readonly rng: Rng;
  readonly coverage: Coverage;
  /** When a handler last ran, or a fault last happened. */
  activeAtMs: number;
}

/** What the services of one run share. */
export interface PathWorld extends World {
  readonly plan: PathPlan;
  /** For each delayed event, the earliest time for which it was ever scheduled. */
  readonly firstDueMs: Map<string, number>;
}

export const quiet = { info(): void {}, warn(): void {} };

export function sleep({ runtime }: World, delayMs: number): Promise<void> {
  return new Promise((resolve) => void runtime.schedule(delayMs, resolve));
}

/** Called before an event is scheduled. Returns its time. */
export function noteDue({ runtime, firstDueMs }: PathWorld, event: string, delayMs: number): number {
  const dueMs = runtime.wallClockMs() + delayMs;
  firstDueMs.set(event, Math.min(dueMs, firstDueMs.get(event) ?? dueMs));
  return dueMs;
}
