import { until } from '@sendonce/test-services/until';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { CrashPoint } from './consume/watched-consumer.ts';
import {
  type MemorySystem,
  noHarm,
  order,
  pgliteStartMs,
  settledBooks,
  startMemorySystem,
} from './memory-system.testkit.ts';
import { paymentsTopic } from './payment.ts';
import type { Harm } from './reconcile/reconciliation.ts';

let started: MemorySystem;
let payments = 0;
const told = { charges: 0, emails: 0 };

beforeAll(async () => {
  // No retry gets a lost request through before the service has crashed.
  started = await startMemorySystem({ partitions: 1, times: { requestTimeoutMs: 30_000, deliveryTimeoutMs: 60_000 } });
  started.system.events.on('card-charged', () => told.charges++).on('email-sent', () => told.emails++);
}, pgliteStartMs);
afterAll(() => started?.system.close());

const pay = () => started.system.pay(order, `payment-${++payments}`);

/** The books, when both consumers have committed the end of the log. */
async function rested() {
  const { system, cluster } = started;
  await settledBooks(system);
  const isAtEnd = (groupId: string): boolean =>
    Number(cluster.committedOffset(groupId, paymentsTopic, 0) ?? 0) ===
    cluster.partition(paymentsTopic, 0).logEndOffset;
  await until(() => isAtEnd('ledger') && isAtEnd('notifications'));
  return system.reconcile();
}

const crashLedger = (point: CrashPoint) => async (): Promise<void> => {
  await Promise.all([started.system.crashConsumer(point), pay()]);
  await started.system.restartConsumer();
};

const faults: [name: string, cause: () => Promise<unknown>, harm: Partial<Harm>][] = [
  ['nothing fails', pay, {}],
  [
    'the service crashes between its commit and its send',
    async () => {
      const { system, cluster } = started;
      const lostBefore = cluster.eventCounts['request-lost'] ?? 0;
      cluster.faults.loseRequest({ topic: paymentsTopic });
      await pay();
      await until(() => cluster.eventCounts['request-lost'] === lostBefore + 1);
      await system.producer.restartProducer();
    },
    { missing: 1 },
  ],
  ['the ledger crashes after the charge', crashLedger('after-call'), { extraCharges: 1 }],
  ['the ledger crashes after the booking', crashLedger('after-commit'), { extraCharges: 1, extraBookings: 1 }],
  [
    'a payment is stored twice',
    async () => {
      await pay();
      await started.system.resend({ client: order.from, key: `payment-${payments}` });
    },
    { extraCharges: 1, extraBookings: 1, extraEmails: 1 },
  ],
];

describe.each([
  ['off', false],
  ['on again', true],
])('with the guards %s', (_, areOn) => {
  it('the switch itself loses and repeats nothing, although payments are on their way', async () => {
    const { harm } = await rested();
    await Promise.all([pay(), pay(), pay()]);
    await Promise.all([started.system.switchGuards(areOn), pay(), pay()]);
    expect((await rested()).harm).toEqual(harm);
  });

  it.each(faults)(`%s: the books show ${areOn ? 'no new harm' : 'what that does'}`, async (_, cause, unguarded) => {
    const before = (await rested()).harm;
    await cause();
    const { harm, charged, notified, wrongBalances } = await rested();
    const added = Object.entries(harm).map(([what, count]) => [what, count - before[what as keyof Harm]]);
    expect(Object.fromEntries(added)).toEqual({ ...noHarm, ...(areOn ? {} : unguarded) });
    expect(wrongBalances).toEqual([]);
    // The page's counts are those of the provider's own tables.
    expect(told).toEqual({ charges: charged + harm.extraCharges, emails: notified + harm.extraEmails });
  });
});
