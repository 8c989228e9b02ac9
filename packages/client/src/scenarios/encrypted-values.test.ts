/** The two traps of an encrypting codec that docs/reference/permissions.md names, each with and without its remedy. */
import { randomUUID } from 'node:crypto';
import { memoryStore } from '@sendonce/consumer-dedup';
import { expect, test, vi } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { order, start } from '../testkit/service.testkit.ts';

const events = { paid: z.object({ iban: z.string() }) };
/** As with encryption, each encoding of a value gives other bytes. */
const codec = {
  encode: (value) => JSON.stringify({ iv: randomUUID(), data: btoa(JSON.stringify(value)) }),
  decode: (bytes) => JSON.parse(atob(JSON.parse(bytes).data)),
};
const fingerprint = ({ decodedValue }) => JSON.stringify(decodedValue);

async function startLedger(dedup) {
  const { sendonce, kafka } = await start();
  const invoices = defineTopic('invoices', { events, codec, dedup });
  const handle = vi.fn();
  const options = { groupId: 'ledger', deadLetterTopic: 'billing.dlq', dedup: { store: memoryStore() } };
  await sendonce.consume({ ...options, topics: [invoices], handle });
  const paid = (idempotencyKey) => invoices.event('paid', { iban: 'XX00' }, { idempotencyKey });
  return { sendonce, kafka, handle, paid };
}

test.each([
  ['is a conflict', undefined, 1],
  ['is skipped if the fingerprint is of the decoded value', { fingerprint }, 0],
])('a repeated event in a JSON envelope %s', async (_, dedup, deadLetters) => {
  const { sendonce, kafka, handle, paid } = await startLedger(dedup);
  for (const _ of [1, 2]) await sendonce.publish(paid('paid-1'));
  await sendonce.idle();
  expect([handle.mock.calls.length, kafka.records('billing.dlq').length]).toEqual([1, deadLetters]);
});

test.each([
  ['twice', undefined, 2],
  ['once if it has an idempotencyKey', 'paid-1', 1],
])('the event of a retried handler without a transaction takes effect %s', async (_, idempotencyKey, effects) => {
  const { sendonce, kafka, handle, paid } = await startLedger({ fingerprint });
  await sendonce.consume({
    ...{ groupId: 'billing', topics: ['orders'], dedup: { store: memoryStore() } },
    async handle(_, { publish, attempt }) {
      await publish(paid(idempotencyKey));
      if (attempt === 1) throw new Error('declined');
    },
  });
  await sendonce.publish(order('a'));
  await sendonce.idle();
  expect([kafka.records('invoices').length, handle.mock.calls.length]).toEqual([2, effects]);
});
