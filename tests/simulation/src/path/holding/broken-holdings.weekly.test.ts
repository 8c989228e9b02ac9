import { test } from 'vitest';
import { expectCaught } from '../seeds.testkit.ts';
import { brokenHoldings } from './broken-holdings.ts';
import { quickSeeds } from './seeds.testkit.ts';

test.each(brokenHoldings)(
  'the quick seeds fail when $name',
  (broken) => expectCaught({ ...broken, scenario: 'holding', seeds: quickSeeds }),
  900_000,
);
