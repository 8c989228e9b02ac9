import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { expect, test } from 'vitest';
import { freshFrom } from '../testkit/seeds.testkit.ts';
import { brokenPaths } from './broken-paths.ts';
import { expectOneEffectEach, quickSeeds } from './seeds.testkit.ts';

test.each([
  ['known', 0],
  ['fresh', freshFrom],
])(
  'each event has one effect along the whole path, on %s seeds',
  async (_, from) => void (await expectOneEffectEach(Array.from({ length: 20 }, (_, index) => from + index))),
  1_200_000,
);

test.each(brokenPaths)(
  'the quick seeds fail when $name',
  async (broken) => {
    const worker = new Worker(new URL('./broken-thread.ts', import.meta.url), {
      workerData: { ...broken, seeds: quickSeeds },
      execArgv: ['--conditions=@sendonce/source'],
    });
    const [seed] = await once(worker, 'message');
    expect(quickSeeds).toContain(seed);
  },
  900_000,
);
