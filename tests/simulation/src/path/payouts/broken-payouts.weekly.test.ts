import { test } from 'vitest';
import { expectCaught } from '../seeds.testkit.ts';
import { brokenPayouts } from './broken-payouts.ts';
import { quickSeeds } from './seeds.testkit.ts';

test.each(brokenPayouts)(
  'the quick seeds fail when $name',
  (broken) => expectCaught({ ...broken, scenario: 'payouts', seeds: quickSeeds }),
  900_000,
);
