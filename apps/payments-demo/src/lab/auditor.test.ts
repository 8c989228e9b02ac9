import { afterEach, expect, it } from 'vitest';
import type { Reconciliation } from '../system/reconcile/reconciliation.ts';
import { Auditor, type AuditorOptions } from './auditor.ts';

const noHarm = { missing: 0, extraCharges: 0, extraBookings: 0, extraEmails: 0 };
const sound: Reconciliation = {
  accepted: 3,
  pending: 0,
  pendingStored: 0,
  recordsInLog: 4,
  paymentsInLog: 3,
  applied: 3,
  refused: 0,
  charged: 3,
  notified: 3,
  waitingForLedger: 0,
  waitingForNotification: 0,
  duplicatesCaughtByBroker: 1,
  duplicatesCaughtByKey: 1,
  ledgerSumMinor: 0,
  wrongBalances: [],
  differences: [],
  harm: noHarm,
  isBalanced: true,
};

let auditor: Auditor | null = null;
afterEach(() => auditor?.close());

/** An auditor that has audited these books once. */
async function audited(books: Partial<Reconciliation>, options: Partial<AuditorOptions> = {}) {
  const firstAudit = Promise.withResolvers<void>();
  const subject = new Auditor({
    reconcile: async () => ({ ...sound, ...books }),
    isBusy: () => false,
    onChange: () => firstAudit.resolve(),
    ...options,
  });
  auditor = subject;
  subject.changed();
  await firstAudit.promise;
  return subject;
}

it('counts no harm that the books of an earlier run hold', async () => {
  let harm = { ...noHarm, missing: 5 };
  const subject = await audited({}, { reconcile: async () => ({ ...sound, harm }) });
  expect(subject.harm).toEqual(noHarm);
  harm = { ...harm, missing: 6 };
  subject.changed();
  await expect.poll(() => subject.harm, { timeout: 30_000 }).toEqual({ ...noHarm, missing: 1 });
});

it('books that agree are balanced, and the sum is spelled out', async () => {
  const { result } = await audited({});
  expect(result).toEqual({
    status: 'balanced',
    summary:
      'Balanced: 4 records in the log = 3 payments applied + 1 caught by the key. Every accepted payment is applied exactly once.',
  });
});

it.each([
  [['p-1'], '1 payment differs between the books. Payment p-1 is booked more than once, and charged more than once.'],
  [
    ['p-1', 'p-2'],
    '2 payments differ between the books. Payment p-1 is booked more than once, and charged more than once.',
  ],
])('counts each of the payments %j once, and says in words how the first differs', async (paymentIds, summary) => {
  const differences = (['applied-twice', 'charged-twice'] as const).flatMap((kind) =>
    paymentIds.map((paymentId) => ({ paymentId, key: null, kind })),
  );
  const { result } = await audited({ differences, isBalanced: false });
  expect(result).toMatchObject({ status: 'differs', summary });
});

it.each([
  [{ ledgerSumMinor: 5, isBalanced: false }, 'sum is 5'],
  [{ wrongBalances: ['account-1'], isBalanced: false }, 'account-1'],
])('%j is a difference too', async (books, text) => {
  const { result } = await audited(books);
  expect(result).toMatchObject({ status: 'differs', summary: expect.stringContaining(text) });
});

it.each([
  [1, 0, '1 payment not accepted, and not stored: resend asks again.'],
  [1, 1, '1 payment not accepted, but stored, and applied once: resend asks again.'],
  [2, 0, '2 payments not accepted, none of them stored: resend asks again.'],
  [2, 1, '2 payments not accepted, 1 of them stored, and applied once: resend asks again.'],
])('%i not accepted, %i of them stored: reported, and no difference', async (pending, pendingStored, text) => {
  const { result } = await audited({ pending, pendingStored });
  expect(result).toMatchObject({ status: 'balanced', summary: expect.stringContaining(text) });
});

it('nothing is called balanced while something is on its way, or was not audited', async () => {
  expect((await audited({ waitingForLedger: 1 })).result.status).toBe('settling');
  expect((await audited({}, { isBusy: () => true })).result.status).toBe('settling');
  const subject = await audited({});
  subject.changed();
  expect(subject.result.status).toBe('settling');
});

it('books that can’t be read are not balanced; it audits again', async () => {
  const summaries: string[] = [];
  const recovered = Promise.withResolvers<void>();
  const subject = new Auditor({
    reconcile: async () => {
      if (summaries.length === 0) throw new Error('the database is down');
      return sound;
    },
    isBusy: () => false,
    onChange: () => {
      summaries.push(subject.result.summary);
      if (summaries.length === 2) recovered.resolve();
    },
  });
  auditor = subject;
  subject.changed();
  await recovered.promise;
  expect(summaries).toEqual(['The books can’t be read now: the database is down', expect.stringMatching(/^Balanced/)]);
});

it('the last result does not stand while newer books are being read', async () => {
  const reading = Promise.withResolvers<void>();
  let audits = 0;
  const reconcile = (): Promise<Reconciliation> => {
    if (++audits === 1) return Promise.resolve(sound);
    reading.resolve();
    return new Promise(() => {});
  };
  const subject = await audited({}, { reconcile });
  subject.changed();
  await reading.promise;
  expect(subject.result.status).toBe('settling');
});
