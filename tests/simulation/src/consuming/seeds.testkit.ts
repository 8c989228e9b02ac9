import { expect } from 'vitest';
import type { Coverage } from '../coverage.ts';
import type { ConsumingMode } from './plan.ts';
import { runConsumingRange } from './seed-range.ts';

/** Runs the seeds, and fails with the command that prints the trace of the first failing one. */
export async function expectNoFailure(
  mode: ConsumingMode,
  from: number,
  count: number,
  isOnWire = false,
  variant = 0,
): Promise<Coverage> {
  console.log(`simulating ${mode} groups of consumers, seeds ${from} to ${from + count - 1}`);
  const { failed, coverage } = await runConsumingRange({ from, count, mode, isOnWire, variant });
  const again = `npm run consuming -w tests/simulation -- --mode ${mode}${isOnWire ? ' --wire' : ''} --seed ${failed?.seed} --variant ${variant}`;
  expect(failed, `its trace: ${again}`).toBeNull();
  return coverage;
}
