import { describe, expect, test } from 'vitest';
import { type BrokenProducer, brokenProducers } from './broken-producers.ts';
import { type BrokenOutcome, runBroken } from './testkit/broken-producers.testkit.ts';

const simulate = (broken: BrokenProducer, seeds: number): Promise<BrokenOutcome> =>
  runBroken(broken, { count: seeds, mode: broken.mode ?? 'clean' });

describe('the checker can fail: it notices when', () => {
  test.concurrent.each(brokenProducers)(
    '$rule: $name',
    async (broken) => {
      const { seeds, failed } = await simulate(broken, broken.seedsMax);
      expect(failed.length, `${seeds} seeds ran, and none failed`).toBe(1);
      const properties = failed[0]!.violations.map(({ property }) => property);
      console.log(`"${broken.name}" is caught by seed ${failed[0]!.seed}: ${[...new Set(properties)].join('; ')}`);
    },
    900_000,
  );

  test('at least ten ways to break it are tried', () => {
    expect(new Set(brokenProducers.map(({ name }) => name)).size).toBeGreaterThanOrEqual(10);
  });
});

describe('the simulation on the wire notices too when', () => {
  const onWire = brokenProducers.flatMap((broken) => {
    const { seedsOnWireMax: seedsMax } = broken;
    return seedsMax === undefined ? [] : [{ ...broken, seedsMax }];
  });

  test.concurrent.each(onWire)(
    '$rule: $name',
    async (broken) => {
      const { seeds, failed } = await runBroken(broken, { count: broken.seedsMax, mode: 'wire' });
      expect(failed.length, `${seeds} seeds ran, and none failed`).toBe(1);
    },
    900_000,
  );
});

test('the producer as it is passes where the broken ones were caught', async () => {
  const focused = brokenProducers.filter(({ focus }) => focus !== undefined);
  expect(focused.length).toBeGreaterThan(0);
  for (const broken of focused) {
    const { failed } = await simulate({ ...broken, patches: [] }, 8);
    expect(failed).toEqual([]);
  }
}, 900_000);
