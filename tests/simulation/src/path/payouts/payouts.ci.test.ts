/**
 * A wallet publishes orders through its outbox, and two or three instances pay them at a bank, on virtual time. The bank loses responses,
 * says 503 after it has paid, refuses repeats and accounts, limits its rate, and closes at night. The handlers wait for the morning or
 * postpone the order, fall back to another rail, and refund in `onGiveUp`. Instances are killed and deployed, and database connections break.
 * An operator mends the account of each dead letter and sends it again, and at the end sends every order again. The audit requires:
 *
 * - One payment with one booking, or else one refund, for each order.
 * - No request above the bank's rate, and none well into a pause that it has asked for.
 *
 * The bank remembers every call key, and no failover loses a call's record. The lease store is the one in memory.
 *
 * One of the quick seeds must catch each bug in `broken-payouts.ts`. If a change makes them miss one, choose new `quickSeeds`.
 */
import { expect, test } from 'vitest';
import { expectOneEffectEach } from '../seeds.testkit.ts';
import { auditPayouts } from './audit.ts';
import { payouts, quickSeeds } from './seeds.testkit.ts';

test('each order has one payment or one refund, at a bank that loses responses, limits its rate and closes at night', async () => {
  const { counts } = await expectOneEffectEach(quickSeeds, payouts);
  expect([...counts.keys()]).toEqual(
    expect.arrayContaining([
      ...['postgres, attempts', 'postgres, retry topics', 'postgres, held keys', 'leases, retry topics'],
      ...['lost a response', 'paid, and said 503', 'refused a repeat', 'refused an account', 'asked for a pause'].map(
        (each) => `bank: ${each}`,
      ),
      ...['waits', 'waits inside the call', 'postpones', 'falls back', 'kills'].map((each) => `payer: ${each}`),
      ...['in its transaction', 'through a call'].map((each) => `payer: refunds ${each}`),
      'dead letters: CALL_UNSETTLED',
    ]),
  );
}, 900_000);

test('the audit reports an order with no outcome, with two, or with a payment that is not booked once', () => {
  const orders = ['paid', 'refunded', 'lost', 'twice', 'both', 'unbooked', 'overbooked'];
  expect(
    auditPayouts({
      orders,
      payments: ['paid', 'twice', 'twice', 'both', 'unbooked', 'overbooked', 'unordered'],
      bookings: ['paid', 'twice', 'both', 'overbooked', 'overbooked'],
      refunds: ['refunded', 'both'],
    }),
  ).toEqual([
    'lost: lost has 0 payments, 0 bookings and 0 refunds',
    'repeated: twice has 2 payments, 1 bookings and 0 refunds',
    'repeated: both has 1 payments, 1 bookings and 1 refunds',
    'lost: unbooked has 1 payments, 0 bookings and 0 refunds',
    'repeated: overbooked has 1 payments, 2 bookings and 0 refunds',
    'repeated: unordered has 1 payments, 0 bookings and 0 refunds',
  ]);
});
