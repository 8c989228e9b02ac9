import { join } from 'node:path';
import { checkOutRelease, lastRelease } from '@sendonce/test-services/releases';
import { expect, onTestFinished, test } from 'vitest';
import { freshFrom } from '../../testkit/seeds.testkit.ts';
import { expectOneEffectEach } from '../seeds.testkit.ts';
import { holding } from './seeds.testkit.ts';

const seedsFrom = (from: number, length: number): number[] => Array.from({ length }, (_, index) => from + index);

test.each([
  ['known', 0],
  ['fresh', freshFrom],
])(
  'with holdKeys, each event has one outcome and each key stays in order, on %s seeds',
  async (_, from) => void (await expectOneEffectEach(seedsFrom(from, 20), holding())),
  1_200_000,
);

test('with holdKeys, each event has one outcome and each key stays in order beside members of the last release', async () => {
  const { tree, remove } = checkOutRelease(lastRelease);
  onTestFinished(remove);
  const { createClient } = await import(join(tree, 'packages/client/src/index.ts'));
  const earlier = { createClient: (options?: object) => createClient({ ...options, strict: true }) };
  const { counts } = await expectOneEffectEach(seedsFrom(100, 12), holding(earlier));
  expect(counts.get('faults while keys wait: rollback')).toBeGreaterThan(5);
}, 1_200_000);
