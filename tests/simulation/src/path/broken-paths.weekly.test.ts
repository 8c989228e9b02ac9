import { test } from 'vitest';
import { brokenPaths } from './broken-paths.ts';
import { expectCaught, quickSeeds } from './seeds.testkit.ts';

test.each(brokenPaths)(
  'the quick seeds fail when $name',
  (broken) => expectCaught({ ...broken, scenario: 'path', seeds: quickSeeds }),
  900_000,
);
