/**
 * A shop, a ledger and a bank run on `createClient`, on virtual time and PGlite, and the first two publish through their outboxes. The
 * shop also schedules and cancels delayed events, and the ledger calls a provider. Each seed mixes consumer options, rollbacks, broken
 * database connections, deployments and database failovers. The audit requires:
 *
 * - One effect for each committed event, none for one that was rolled back, and first deliveries in order.
 * - One charge for each order. A call is repeated only if its result is not recorded, or a failover has lost the record.
 * - No delayed event before its time, and a true result from `cancel`, unless the event was due shortly before a failover.
 *
 * The ledger's events have a trace header that differs between runs, and its handler fails in a `Promise.all` whose other branch goes on
 * to `sendonce.publish`.
 *
 * The simulation has no broker faults, a crash is only a consumer that stops without draining, and PGlite runs one transaction at a time.
 *
 * One of the quick seeds must catch each bug in `broken-paths.ts`. If a change makes them miss one, choose new `quickSeeds`.
 */
import { expect, test } from 'vitest';
import { auditPath, payoutsOf } from './audit.ts';
import { expectOneEffectEach, quickSeeds } from './seeds.testkit.ts';

test('each event has one effect along the whole path, through retry topics and database failovers', async () => {
  const { counts } = await expectOneEffectEach(quickSeeds);
  expect([...counts.keys()]).toEqual(
    expect.arrayContaining([
      ...['shop', 'ledger', 'bank'].map((service) => `${service}: effects lost in failovers`),
      ...['offsets', 'keys', 'leases', 'classic protocol', 'consumer protocol'].map((each) => `ledger: ${each}`),
      ...['single', 'shared', 'batches', 'concurrent'].map((style) => `instances: ${style}`),
      ...['transactions of the client', 'transactions of the application'].map((each) => `shop: ${each}`),
      ...['savepoint', 'rollback', 'deployments'].map((each) => `shop: ${each}`),
      ...['recorded', 'failed', 'timed out', 'killed'].map((each) => `calls: ${each}`),
      ...['cancelled', 'postponed', 'too late'].map((each) => `reminders: ${each}`),
      ...['offsets', 'keys', 'leases'].map((mode) => `branches that outlive a failure: ${mode}`),
      'handler calls in retry topics',
      'instances: concurrent, with stored offsets',
      'bank: duplicate',
    ]),
  );
}, 900_000);

test('the audit reports lost, repeated, unexpected, reordered, early and dead-lettered events', () => {
  const deliveries = (series: string, ...events: string[]) => events.map((event) => ({ series, event }));
  const evidence = {
    orders: new Set(['a']),
    deliveries: [...deliveries('one', 'b', 'c', 'b'), ...deliveries('other', 'a')],
    bookings: ['a'],
    payouts: payoutsOf('a'),
    deadLetters: [],
    charges: ['a'],
    reminders: [],
    delayed: [{ event: 'd', storedMs: 5, dueMs: 5 }],
  };
  expect(auditPath(evidence)).toEqual([]);
  expect(
    auditPath({
      ...evidence,
      deliveries: deliveries('one', 'b', 'a'),
      bookings: ['a', 'a', 'b'],
      payouts: ['a amount', 'a fee'],
      deadLetters: ['c'],
      charges: ['a', 'a'],
      reminders: ['r'],
      delayed: [{ event: 'd', storedMs: 4, dueMs: 5 }],
    }),
  ).toEqual([
    'reordered: a after b',
    'repeated booking: a, 2 of 1',
    'unexpected booking: b, 1 of 0',
    'lost payout: a fee, 1 of 2',
    'lost payout: r, 0 of 1',
    'repeated charge: a, 2 of 1',
    'early: d, by 1 ms',
    'dead-lettered: c',
  ]);
});
