import { Worker } from 'node:worker_threads';
import { describe, expect, test } from 'vitest';
import { brokenConsumers } from './broken-consumers.ts';
import type { PatchedRange } from './broken-thread.ts';
import { pinnedSeeds } from './pinned-seeds.ts';
import { runConsumingSeed } from './run-seed.ts';
import type { ConsumingRangeResult } from './seed-range.ts';

/** Runs seeds in a thread of its own, in which the sources are loaded with the patches on. */
function simulate(range: PatchedRange): Promise<Pick<ConsumingRangeResult, 'seeds' | 'failed'>> {
  return new Promise((resolve, reject) => {
    const worker = new Worker(new URL('./broken-thread.ts', import.meta.url), {
      workerData: range,
      execArgv: ['--conditions=@sendonce/source'],
    });
    worker.once('message', resolve);
    worker.once('error', reject);
  });
}

describe('H8: the simulation can fail: it notices when', () => {
  test.concurrent.each(brokenConsumers)(
    '$rule: $name',
    async ({ name, patches, mode, property, seedsMax }) => {
      const { seeds, failed } = await simulate({ name, patches, mode, property, from: 0, count: seedsMax });
      expect(failed, `${seeds} seeds ran, and none failed`).not.toBeNull();
      const unpatched = await runConsumingSeed(failed!.seed, mode);
      expect(unpatched.violations, `seed ${failed!.seed} also fails without the patches`).toEqual([]);
      const properties = new Set(failed!.violations.map(({ property }) => property));
      console.log(`"${name}" is caught by seed ${failed!.seed}: ${[...properties].join('; ')}`);
    },
    900_000,
  );
});

// `pinned-seeds.ci.test.ts` shows that they pass with it.
describe('a pinned seed fails without its fix', () => {
  test.concurrent.each(pinnedSeeds)('$name', async ({ name, patches, mode, seed, variant, isOnWire = false }) => {
    const { failed } = await simulate({ name, patches, mode, from: seed, count: 1, variant, isOnWire });
    expect(
      failed,
      'It no longer reaches its fault. Replace it with a seed that does, or a direct test.',
    ).not.toBeNull();
  });
});
