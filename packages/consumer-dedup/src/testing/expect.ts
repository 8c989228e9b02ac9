import { deepStrictEqual, ok, strictEqual } from 'node:assert/strict';
import { platformRuntime, within } from '@sendonce/foundation';
import type { Outcome } from '../model/outcome.ts';

/** Compares the outcomes' statuses, and shows the errors behind them when they differ. */
export function expectStatuses(outcomes: readonly Outcome[], statuses: readonly Outcome['status'][]): void {
  const errors = outcomes.flatMap((outcome) => ('error' in outcome ? [String(outcome.error)] : []));
  deepStrictEqual(
    outcomes.map(({ status }) => status),
    statuses,
    `outcomes ${outcomes.map(({ status }) => status).join(', ')}; expected ${statuses.join(', ')}; errors: ${errors.join('; ') || 'none'}`,
  );
}

export function expectStatus<S extends Outcome['status'], R>(
  outcome: Outcome<R>,
  status: S,
): Extract<Outcome<R>, { status: S }> {
  const error = 'error' in outcome ? outcome.error : undefined;
  strictEqual(outcome.status, status, `the outcome is ${outcome.status}, not ${status}${error ? `: ${error}` : ''}`);
  return outcome as Extract<Outcome<R>, { status: S }>;
}

/** The cases ask for waits of at most 40 ms. This limit leaves room for a slow server, and for lock timeouts in whole seconds. */
const longestWaitMs = 20_000;

/** Awaits the processing of a key that a paused handler holds. A store that ignores `waitMs` would otherwise make the case hang. */
export async function expectBoundedWait<T>(processing: Promise<T>): Promise<T> {
  const hasEnded = await within(longestWaitMs, Promise.allSettled([processing]), platformRuntime);
  ok(hasEnded, `the store still waits for a claimed key after ${longestWaitMs} ms, although waitMs has long passed`);
  return processing;
}

export { deepStrictEqual as expectEqual, ok as expectTrue };
