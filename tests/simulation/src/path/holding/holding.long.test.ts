import { join } from 'node:path';
import { checkOutRelease, lastRelease } from '@sendonce/test-services/releases';
import { expect, onTestFinished, test } from 'vitest';
import { freshFrom } from '../../testkit/seeds.testkit.ts';
import { expectOneEffectEach } from '../seeds.testkit.ts';
import { holding } from './seeds.testkit.ts';

const seedsFrom = (from: number, length: number): number[] => Array.from({ length }, (_, index) => from + index);

test.each([
  // In the last seed, three samples of the lag in a row fall between a handler's end and its commit.
  ['known', [...seedsFrom(0, 20), 475_308_576]],
  ['fresh', seedsFrom(freshFrom, 20)],
])(
  'with holdKeys, each event has one outcome and each key stays in order, on %s seeds',
  async (_, seeds) => void (await expectOneEffectEach(seeds, holding())),
  1_200_000,
);

test('with holdKeys, each event has one outcome and each key stays in order beside members of the last release', async () => {
  const { tree, remove } = checkOutRelease(lastRelease);
  onTestFinished(remove);
  const { createClient } = await import(join(tree, 'packages/client/src/index.ts'));
  const { counts } = await expectOneEffectEach(seedsFrom(100, 12), holding({ createClient }));
  expect(counts.get('faults while keys wait: rollback')).toBeGreaterThan(5);
}, 1_200_000);
