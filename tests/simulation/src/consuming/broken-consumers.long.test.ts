import { Worker } from 'node:worker_threads';
import { describe, expect, test } from 'vitest';
import { type BrokenConsumer, brokenConsumers } from './broken-consumers.ts';
import { runConsumingSeed } from './run-seed.ts';
import type { ConsumingRangeResult } from './seed-range.ts';

/** Runs seeds in a thread of its own, in which the sources are loaded with the patches on. */
function simulate(broken: BrokenConsumer): Promise<Pick<ConsumingRangeResult, 'seeds' | 'failed'>> {
  return new Promise((resolve, reject) => {
    const worker = new Worker(new URL('./broken-thread.ts', import.meta.url), {
      workerData: broken,
      execArgv: ['--conditions=@sendonce/source'],
    });
    worker.once('message', resolve);
    worker.once('error', reject);
  });
}

describe('H8: the simulation can fail: it notices when', () => {
  test.concurrent.each(brokenConsumers)(
    '$rule: $name',
    async (broken) => {
      const { seeds, failed } = await simulate(broken);
      expect(failed, `${seeds} seeds ran, and none failed`).not.toBeNull();
      const unpatched = await runConsumingSeed(failed!.seed, broken.mode);
      expect(unpatched.violations, `seed ${failed!.seed} also fails without the patches`).toEqual([]);
      const properties = new Set(failed!.violations.map(({ property }) => property));
      console.log(`"${broken.name}" is caught by seed ${failed!.seed}: ${[...properties].join('; ')}`);
    },
    900_000,
  );
});
