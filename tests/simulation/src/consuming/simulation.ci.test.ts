import { expect, test } from 'vitest';
import { runConsumingSeed } from './run-seed.ts';
import { expectNoFailure } from './seeds.testkit.ts';

// A few seeds of each kind, for each change; `seeds.long.test.ts` runs hundreds.

test('M7: a seed is the same run to the last step', async () => {
  const [first, again] = [
    await runConsumingSeed(3, 'rough', { isTraced: true }),
    await runConsumingSeed(3, 'rough', { isTraced: true }),
  ];
  expect(first.trace.length).toBeGreaterThan(100);
  expect(again.trace).toEqual(first.trace);
  expect(again.steps).toBe(first.steps);
});

test('H8: where members come and go in order, each message is handled exactly once', async () => {
  const coverage = await expectNoFailure('calm', 0, 10);
  expect(coverage.counts.get('messages handled again')).toBeUndefined();
  expect(coverage.counts.get('event: partitions-revoked')).toBeGreaterThan(100);
}, 240_000);

test('H8: so it is with the transport that ships, over connections in the process', async () => {
  const { counts } = await expectNoFailure('calm', 2, 3, true);
  expect(counts.get('wire: bytes arrived cut')).toBeGreaterThan(500);
}, 120_000);

test('H8: where processes die and freeze and brokers fail, each message is handled at least once, in order', async () => {
  const { counts } = await expectNoFailure('rough', 0, 10);
  for (const event of ['frozen', 'partitions-lost', 'message-skipped'])
    expect(counts.get(`event: ${event}`), event).toBeGreaterThan(0);
}, 240_000);

test('H8: through redeploys, added partitions, truncation, late commits, failover and recreated topics, each message has one effect', async () => {
  const { counts } = await expectNoFailure('operations', 0, 60);
  for (const what of [
    'operation: static member restarted',
    'operation: static member redeployed with other topics',
    'operation: dynamic member redeployed with other topics',
    'operation: members ended with different subscriptions',
    "operation: partition added under from: 'latest'",
    'operation: log truncated',
    'operation: topic recreated',
    'operation: restarted after idling beyond the retention of offsets',
    'event: topic-recreated',
    'operation: subscribed by pattern',
    'operation: consumer paused',
    'operation: commit held back with transactions',
    'operation: commit held back without transactions',
    'operation: database failover lost effects',
    'event: log-truncated',
    'event: store-behind',
    'runs: a checkpoint stored offsets',
    'runs: messages shared a transaction',
  ])
    expect(counts.get(what), what).toBeGreaterThan(0);
}, 240_000);

test('H8: where nothing fails and everything is slow, the group keeps committing and repeats nothing', async () => {
  const { counts } = await expectNoFailure('slow', 0, 8);
  expect(counts.get('messages handled again')).toBeUndefined();
  for (const what of [
    'slowness: responses took 20 s or more',
    'slowness: a link was narrow',
    'slowness: a process paused',
    'event: throttled',
  ])
    expect(counts.get(what), what).toBeGreaterThan(0);
}, 240_000);

test('H1: where partitions stand still, health gives the true reason and lag', async () => {
  const { counts } = await expectNoFailure('stalls', 0, 12);
  for (const cause of ['error', 'open-transaction', 'paused'])
    expect(counts.get(`standstill: ${cause}`), cause).toBeGreaterThan(0);
}, 240_000);

test('H5: a member that gives up a partition while each response takes 25 s stays in its group', async () => {
  const { counts } = await expectNoFailure('slow', 4_822_565, 1);
  expect(counts.get('event: partitions-revoked')).toBeGreaterThan(0);
}, 240_000);
