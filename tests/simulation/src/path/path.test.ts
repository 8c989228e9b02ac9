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
      'handler calls in retry topics',
      'bank: duplicate',
    ]),
  );
}, 300_000);

test('the audit reports lost, repeated and dead-lettered events', () => {
  const evidence = { orders: new Set(['a']), bookings: ['a'], payouts: payoutsOf('a'), deadLetters: [] };
  expect(auditPath(evidence)).toEqual([]);
  expect(
    auditPath({ ...evidence, bookings: ['a', 'a', 'b'], payouts: ['a price', 'a fee'], deadLetters: ['c'] }),
  ).toEqual([
    'repeated booking: a, 2 of 1',
    'repeated booking: b, 1 of 0',
    'lost payout: a fee, 1 of 2',
    'dead-lettered: c',
  ]);
});
