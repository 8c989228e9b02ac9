import { oldestAndLast } from '@sendonce/test-services/releases';
import { test } from 'vitest';
import { freshFrom } from '../../testkit/seeds.testkit.ts';
import { expectOneEffectEach } from '../seeds.testkit.ts';
import { testBesideMembersOf } from './released-members.testkit.ts';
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

testBesideMembersOf(oldestAndLast);
