/** Idempotency keys and their notes as they are stored. Never change these texts: add one for each new format. */
import { expect, it } from 'vitest';
import { createDeduplicator, memoryStore } from '../index.ts';
import { keyOfFailure } from '../job/later-failures.ts';
import { isNoteOfGiveUp, traitsIn, traitsOf } from './record-traits.ts';

const position = { topic: 'orders', partition: 0, offset: 7n, value: 'payload' };

it('reads and writes a note with the parts of formats 2 to 5', () => {
  const input = 'iU-gtiAjBl8f1vS8j12icT';
  const stored = `given-up stamp:1767225600000 cause:1o9PGY3o input:${input} rec:C6_iIVbS.9BaQuzRH.`;
  const headers = {
    ce_type: 'placed',
    'sw8-sendonce-cause': '58d043bc1o9PGY3o',
    'sw8-sendonce-input': `orders ${input}`,
  };
  const businessKey = Buffer.from('58d043bc-4390-8a47-8de4-d646023aecc2');
  const sources = { topicOf: () => 'orders', typeHeader: undefined, businessKey, stamp: 1767225600000, isGiveUp: true };
  expect(traitsOf({ ...position, key: 'order-1', headers }, sources)).toBe(stored);
  expect(traitsIn(stored)).toMatchObject({
    stamp: '1767225600000',
    cause: '1o9PGY3o',
    input,
    key: 'C6_iIVbS',
    type: '9BaQuzRH',
  });
  expect(isNoteOfGiveUp(stored)).toBe(true);
});

it('the second record at a position has its timestamp in its key (format 3)', async () => {
  await using dedup = createDeduplicator({ store: memoryStore(), namespace: 'billing', onMissingKey: 'use-position' });
  const keyAt = async (timestamp: number) => String((await dedup.process({ ...position, timestamp }, () => {})).key);
  const first = await keyAt(1767225600000);
  expect(await keyAt(1767254400000)).toBe(`${first}#1767254400000`);
});

it.each([
  { 'parked-topic': 'payouts', 'parked-error-code': 'REFUSED' },
  { 'sendonce-later-code': 'payouts.dlq REFUSED' },
])('a later failure has its code in its key (format 4): %o', (headers) => {
  const letter = { ...position, headers: { 'sendonce-first-code': 'BUG', ...headers } };
  expect(String(keyOfFailure(Buffer.from('pay-1'), letter, () => 'payouts.dlq'))).toBe('pay-1 failed:REFUSED');
});
