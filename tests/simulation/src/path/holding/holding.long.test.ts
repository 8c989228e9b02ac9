import { join } from 'node:path';
import { checkOutRelease } from '@sendonce/test-services/releases';
import { expect, onTestFinished, test } from 'vitest';
import { freshFrom } from '../../testkit/seeds.testkit.ts';
import { expectCaught, expectOneEffectEach } from '../seeds.testkit.ts';
import { brokenHoldings } from './broken-holdings.ts';
import { holding, quickSeeds } from './seeds.testkit.ts';

const seedsFrom = (from: number, length: number): number[] => Array.from({ length }, (_, index) => from + index);

test.each([
  ['known', 0],
  ['fresh', freshFrom],
])(
  'with holdKeys, each event has one outcome and each key stays in order, on %s seeds',
  async (_, from) => void (await expectOneEffectEach(seedsFrom(from, 20), holding())),
  1_200_000,
);

test.each([
  ['b19a2fe1', false],
  ['8577f06d', true],
  ['4fa77225', true],
  ['b5440984', true],
  ['aa18da1b', true],
  ['4261953c', true],
  ['6ba33bef', true],
  ['2bdfef96', true],
  ['b9e14478', true],
  ['c5c4741e', true],
])(
  'with holdKeys, each event has one outcome and each key stays in order beside members of %s',
  async (commit, holdsKeys) => {
    const { tree, remove } = checkOutRelease(commit);
    onTestFinished(remove);
    const { createClient } = await import(join(tree, 'packages/client/src/index.ts'));
    const { counts } = await expectOneEffectEach(seedsFrom(100, 12), holding({ createClient, holdsKeys }));
    expect(counts.get('faults while keys wait: rollback')).toBeGreaterThan(5);
  },
  1_200_000,
);

test.each(brokenHoldings)(
  'the quick seeds fail when $name',
  (broken) => expectCaught({ ...broken, scenario: 'holding', seeds: quickSeeds }),
  900_000,
);
