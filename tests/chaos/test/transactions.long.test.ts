import { expect, test } from 'vitest';
import { startChaosCluster } from '../run.ts';
import { runTransactionChaos } from '../transactions/run.ts';

const seed = 20_261;

test('in a chaos run a transaction is seen whole or not at all, and as reported', async () => {
  await using cluster = await startChaosCluster();
  const report = await runTransactionChaos(cluster, { client: 'sendonce', seed, minutes: 0.25 });
  const { committed, pending, lost, abortedSeen, inPart, repeated, disorder, faults } = report;
  const what = `npm run producing -w tests/chaos -- --transactions --client sendonce --seed ${seed} --minutes 0.25: ${JSON.stringify(report)}`;
  expect({ pending, lost, abortedSeen, inPart, repeated, disorder }, what).toEqual({
    pending: 0,
    lost: 0,
    abortedSeen: 0,
    inPart: 0,
    repeated: 0,
    disorder: 0,
  });
  expect(committed, what).toBeGreaterThan(0);
  // Faults were injected.
  expect(Math.max(...Object.values(faults)), what).toBeGreaterThan(0);
}, 600_000);
