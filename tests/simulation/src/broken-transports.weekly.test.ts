import { expect, test } from 'vitest';
import { brokenTransports } from './broken-transports.ts';
import { runBroken } from './testkit/broken-producers.testkit.ts';

test.concurrent.each(brokenTransports)(
  '$rule: the simulation on the wire notices when $name',
  async (broken) => {
    const { seeds, failed } = await runBroken(broken, { count: broken.seedsMax, mode: 'wire' });
    expect(failed.length, `${seeds} seeds ran, and none failed`).toBe(1);
    const properties = failed[0]!.violations.map(({ property }) => property);
    console.log(`"${broken.name}" is caught by seed ${failed[0]!.seed}: ${[...new Set(properties)].join('; ')}`);
  },
  900_000,
);

test('at least five ways to break a transport are tried', () => {
  expect(new Set(brokenTransports.map(({ name }) => name)).size).toBeGreaterThanOrEqual(5);
});
