import { expect, test } from 'vitest';
import { runConsumingSeed } from '../run-seed.ts';
import { expectNoFailure } from '../seeds.testkit.ts';
import { deliveries, steps } from './plan.ts';

test('H5: with slow handlers, a busy key, eager members, seeks and pauses, a group settles and handles each event', async () => {
  const { counts } = await expectNoFailure('handovers', 0, 100);
  const expected = [
    ...steps.flatMap((step) => [`seek at: ${step}`, `pause at: ${step}`]),
    ...deliveries.map((delivery) => `runs: ${delivery}, stored offsets`),
    ...['runs: concurrency', 'runs: holdKeys', 'runs: a busy key', 'runs: handlers outlast two heartbeats'],
    'eager members',
  ];
  expect(expected.filter((what) => !counts.has(what))).toEqual([]);
}, 600_000);

test('M7: a seed of handovers is the same run each time', async () => {
  const run = () => runConsumingSeed(3, 'handovers', { isTraced: true });
  const { trace } = await run();
  expect(trace.length).toBeGreaterThan(100);
  expect((await run()).trace).toEqual(trace);
});
