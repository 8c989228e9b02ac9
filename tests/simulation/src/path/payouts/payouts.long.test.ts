import { test } from 'vitest';
import { freshFrom } from '../../testkit/seeds.testkit.ts';
import { expectOneEffectEach } from '../seeds.testkit.ts';
import { payouts } from './seeds.testkit.ts';

const seedsFrom = (from: number): number[] => Array.from({ length: 24 }, (_, index) => from + index);

test.each([
  ['known', 0],
  ['fresh', freshFrom],
])(
  'each order has one payment or one refund, on %s seeds',
  async (_, from) => void (await expectOneEffectEach(seedsFrom(from), payouts)),
  1_200_000,
);
