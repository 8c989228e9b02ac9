import { expect, test } from 'vitest';
import { startStormCluster } from '../storm.ts';
import { runTransactionStorm } from '../transactions/storm.ts';

const seed = 20_261;

test('in a storm a transaction is seen whole or not at all, and as it was told', async () => {
  await using cluster = await startStormCluster();
  const report = await runTransactionStorm(cluster, { client: 'sendonce', seed, minutes: 0.25 });
  const { committed, pending, lost, abortedSeen, inPart, repeated, disorder, faults } = report;
  const what = `npm run chaos -- --transactions --client sendonce --seed ${seed} --minutes 0.25: ${JSON.stringify(report)}`;
  expect({ pending, lost, abortedSeen, inPart, repeated, disorder }, what).toEqual({
    pending: 0,
    lost: 0,
    abortedSeen: 0,
    inPart: 0,
    repeated: 0,
    disorder: 0,
  });
  expect(committed, what).toBeGreaterThan(0);
  // It did storm.
  expect(Math.max(...Object.values(faults)), what).toBeGreaterThan(0);
}, 600_000);
