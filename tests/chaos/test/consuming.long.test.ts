import { expect, test } from 'vitest';
import { runConsumingChaos } from '../consuming/run.ts';
import { startChaosCluster } from '../run.ts';

test('H8: a group on real brokers handles every message through half a minute of faults', async () => {
  await using cluster = await startChaosCluster();
  const options = { client: 'sendonce', seed: 7, minutes: 0.5, rate: 100 };
  const report = await runConsumingChaos(cluster, options);
  const { stored, neverHandled, ended, faults } = report;
  expect(stored).toBeGreaterThan(2_000);
  expect({ neverHandled, ended }, JSON.stringify(report)).toEqual({ neverHandled: 0, ended: 0 });
  // Faults were injected.
  expect((faults.frozen ?? 0) + (faults.killed ?? 0)).toBeGreaterThan(0);
}, 600_000);
