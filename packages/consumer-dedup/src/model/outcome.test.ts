import { expect, it } from 'vitest';
import { committable, conflict, inProgress, isCommittable, isUnprocessable, type Outcome } from './outcome.ts';

const key = Buffer.from('k');
const source = { topic: 'payments', partition: 2, offset: 7n };
const first = { processedAt: new Date(0), source, note: null, result: undefined };
const error = new Error('failed');

it.each<[string, 'committed' | 'dead-lettered' | 'retried', Outcome]>([
  ['a processed event', 'committed', { status: 'processed', key, result: 1, attempt: 1 }],
  ['a duplicate', 'committed', { status: 'duplicate', key, first }],
  ['a conflict', 'dead-lettered', conflict(key, first, 'a key', 'resend it')],
  ['an event without an idempotency key', 'dead-lettered', { status: 'failed', key: null, reason: 'message', error }],
  ['an event that another consumer is handling', 'retried', inProgress(key)],
  ['a failure of the handler', 'retried', { status: 'failed', key, reason: 'handler', error }],
  ['a failure of the store', 'retried', { status: 'failed', key, reason: 'store', error }],
])(
  'D2: given the outcome for %s, isCommittable() and isUnprocessable() tell the caller that the event should be %s',
  (_, action, outcome) => {
    expect(isCommittable(outcome)).toBe(action === 'committed');
    expect(isUnprocessable(outcome)).toBe(action === 'dead-lettered');
    if ('error' in outcome) expect(() => committable(outcome)).toThrow(outcome.error as Error);
    else expect(committable(outcome)).toBe(outcome);
  },
);

it('an outcome’s status is "conflict" for a conflict, and "in-progress" for an event that another consumer is handling', () => {
  expect([conflict(key, first, 'a key', 'resend it').status, inProgress(key).status]).toEqual([
    'conflict',
    'in-progress',
  ]);
});

it.each([
  [source, 'processed (payments-2, offset 7);'],
  [{ topic: 'payments', partition: null, offset: null }, 'processed (payments-?, offset ?);'],
  [{ topic: null, partition: null, offset: null }, 'processed;'],
])(
  'a conflict’s error message says where the first event with that idempotency key came from, as far as known (case %#)',
  (source, text) => {
    expect(conflict(key, { ...first, source }, 'a key', 'resend it').error.message).toContain(text);
  },
);
