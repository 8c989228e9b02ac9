import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { expect, test } from 'vitest';
import type { Partition } from './partition.ts';
import { storeCheckpoints } from './store-checkpoints.ts';

/** Stores one partition's checkpoint four times in a row, and returns how each try ended, with the second in which it did. */
async function tries(storeMs: number): Promise<string[]> {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const store = () => new Promise<void>((resolve) => runtime.schedule(storeMs, resolve));
  const partition = { commits: { checkpoint: { store }, isCommittable: true } } as unknown as Partition;
  const outcomes: string[] = [];
  while (outcomes.length < 4) {
    const { stored } = await runtime.runUntilSettled(storeCheckpoints([partition], runtime));
    outcomes.push(`${stored.length === 1 ? 'stored' : 'late'} ${Math.round(runtime.monotonicMs() / 1_000)}`);
  }
  return outcomes;
}

test('H2: a database that has proved slow gets the time that it needs, so that offsets are still committed', async () => {
  expect(await tries(8_000)).toEqual(['late 5', 'late 10', 'stored 18', 'stored 26']);
});

test('H2: a database that does not respond delays each commit by only five seconds', async () => {
  expect(await tries(3_600_000)).toEqual(['late 5', 'late 10', 'late 15', 'late 20']);
});
