import { test } from 'vitest';
import { pinnedSeeds } from './pinned-seeds.ts';
import { expectNoFailure } from './seeds.testkit.ts';

test.each(pinnedSeeds)('$name', async ({ mode, seed, variant, isOnWire }) => {
  await expectNoFailure(mode, seed, 1, isOnWire, variant);
});
