import type { Patch } from '../patched-sources.ts';
import type { ConsumingMode } from './plan.ts';

/** A consumer that breaks a rule on purpose. */
export interface BrokenConsumer {
  readonly name: string;
  readonly rule: string;
  readonly patches: readonly Patch[];
  readonly mode: ConsumingMode;
  /** The property that must be violated. Without it, any violation counts. */
  readonly property?: string;
  /** Within how many seeds the simulation must notice. */
  readonly seedsMax: number;
}
