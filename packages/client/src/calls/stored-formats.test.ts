/** A call's state as it is stored. Never change these texts: add one for each new format. */
import type { CallState } from '@sendonce/postgres';
import { expect, it } from 'vitest';
import { CallHistory } from './history.ts';

const historyOf = (stored: string) => new CallHistory(new Map([['alert', { state: JSON.parse(stored) as CallState }]]));
const storedBy = (history: CallHistory): string => JSON.stringify(history.allStates().get('alert'));

it('a run keeps the parts of format 7', () => {
  const stored =
    '{"startedAtMs":1767225600000,"startStep":0,"isInDoubt":true,"followsFailureOf":"pay","partOf":"refund","reachedAfterMs":900,"publishedBefore":{"invoices issued":2},"failures":[]}';
  expect(storedBy(historyOf(stored))).toBe(stored);
});

it('a run keeps the parts of format 8', () => {
  const stored =
    '{"startedAtMs":1767225600000,"startStep":1,"isInDoubt":false,"schemaIn":"n4bQgYhMfWWaL-qg","settlement":"rejected","failures":[]}';
  expect(storedBy(historyOf(stored))).toBe(stored);
});

it('a running request has its time in format 7', () => {
  const history = new CallHistory(new Map());
  history.start('alert', 1767225600000, { reachedAfterMs: 0, failedBefore: 0, partOf: undefined }, null);
  expect(storedBy(history)).toBe(
    '{"startedAtMs":1767225600000,"startStep":1,"isInDoubt":true,"sentAtMs":1767225600000,"failures":[]}',
  );
});
