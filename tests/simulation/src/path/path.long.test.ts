import { test } from 'vitest';
import { freshFrom } from '../testkit/seeds.testkit.ts';
import { expectOneEffectEach } from './seeds.testkit.ts';

test.each([
  ['known', 0],
  ['fresh', freshFrom],
])(
  'each event has one effect along the whole path, on %s seeds',
  async (_, from) => void (await expectOneEffectEach(Array.from({ length: 20 }, (_, index) => from + index))),
  1_200_000,
);
