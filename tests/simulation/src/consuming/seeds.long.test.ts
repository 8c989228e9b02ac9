import { test } from 'vitest';
import { freshFrom } from '../testkit/seeds.testkit.ts';
import { expectNoFailure } from './seeds.testkit.ts';

test.each([
  ['calm', 60, false],
  ['rough', 200, false],
  ['calm', 15, true],
  ['operations', 600, false],
  ['operations', 40, true],
  ['stalls', 150, false],
  ['slow', 60, false],
  ['handovers', 600, false],
] as const)(
  'H8: each message is handled on known seeds and on fresh ones (%s, %i of each, on the wire: %s)',
  async (mode, seeds, isOnWire) => {
    await expectNoFailure(mode, 0, seeds, isOnWire);
    await expectNoFailure(mode, freshFrom, seeds, isOnWire);
  },
  1_200_000,
);
