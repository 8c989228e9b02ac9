import type { SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { Coverage } from '../coverage.ts';
import type { Violation } from '../evidence.ts';

export interface ConsumingResult {
  readonly seed: number;
  readonly violations: readonly Violation[];
  readonly coverage: Coverage;
  readonly trace: readonly string[];
  readonly steps: number;
}

export interface ConsumingRun {
  /** Keep the trace of the run. */
  readonly isTraced?: boolean;
  /** Members have the transport that ships, over connections in the process. */
  readonly isOnWire?: boolean;
  /** Draws other latencies for the same plan and faults. A pinned seed that has lost its fault often finds it again in a variant. */
  readonly variant?: number | undefined;
}

/** More than any run needs: reaching it means a livelock. */
const stepsMax = 2_000_000;

/** Runs a scenario on virtual time, and reports a livelock, an error or an unhandled rejection as a violation. */
export async function runToEnd(
  runtime: SimulatedRuntime,
  scenario: () => Promise<void>,
  report: (property: string, message: string) => void,
): Promise<void> {
  const unhandled = (reason: unknown): void =>
    report('no rejection is left unhandled', reason instanceof Error ? (reason.stack ?? '') : String(reason));
  process.on('unhandledRejection', unhandled);
  try {
    await runtime.runUntilSettled(scenario(), { maxSteps: stepsMax });
  } catch (error) {
    report('the run comes to its end', String(error));
  } finally {
    // One more turn, for what Node reports only then.
    await new Promise((resolve) => setImmediate(resolve));
    process.off('unhandledRejection', unhandled);
  }
}
