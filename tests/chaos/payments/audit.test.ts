import { expect, test } from 'vitest';
import { audit, type Evidence } from './audit.ts';
import { notApproved } from './payment.ts';
import type { Operation } from './provider.ts';

const request = (operation: Operation, id: string) => ({ operation, payment: 'a', idempotencyKey: '', id });
const entry = (account: string, amount: number) => ({ payment: 'a', charge: 'ch_1', account, amount });
const usage = (heapBytes: number, handles: number) => [
  { before: { heapBytes: 0, handles: 0 }, after: { heapBytes, handles } },
];
const requests = [request('charge', 'ch_1'), request('charge', 'ch_1'), request('mail', 'm_1')];
const entries = [entry('payer', -5), entry('merchant', 5)];
const right: Evidence = {
  accepted: ['a'],
  acceptedInDeploys: [],
  stored: ['a', 'a'],
  resent: 1,
  entries,
  balances: entries,
  receipts: ['a'],
  requests,
  replayed: new Map([['a', 2]]),
  deadLetterErrors: [notApproved],
  maxRepeatedMails: 0,
  usage: usage(1_000, 10),
  incidents: [],
};
const twice = (operation: Operation) => ({ requests: [request(operation, 'other'), ...requests], replayed: new Map() });

test.each<[string, Partial<Evidence>]>([
  ['', {}],
  ['not stored, not charged, not booked, without a receipt, not mailed', { accepted: ['a', 'b'] }],
  ['never accepted', { receipts: ['a', 'b'] }],
  ['charged twice', twice('charge')],
  ['charged twice in an orderly deploy', { ...twice('charge'), acceptedInDeploys: ['a'] }],
  ['mailed twice in an orderly deploy', { ...twice('mail'), acceptedInDeploys: ['a'], maxRepeatedMails: 1 }],
  ['mailed twice too often', twice('mail')],
  ['called again by a replay', { replayed: new Map([['a', 1]]) }],
  ['booked twice, wrong balance', { entries: [...entries, ...entries] }],
  ['booked with another charge', { entries: entries.map((each) => ({ ...each, charge: 'ch_2' })) }],
  ['debit and credit differ', { entries: entries.slice(1), balances: entries.slice(1) }],
  ['receipted twice', { receipts: ['a', 'a'] }],
  ['dead-lettered', { deadLetterErrors: ['a bug'] }],
  ['no duplicate to catch', { stored: ['a'] }],
  ['memory grew', { usage: usage(99_000_000, 10) }],
  ['handles leaked', { usage: usage(0, 999) }],
  ['incidents', { incidents: ['a: 500'] }],
])('the audit finds "%s"', (findings, change) => {
  expect(Object.keys(audit({ ...right, ...change })).join(', ')).toBe(findings);
});
