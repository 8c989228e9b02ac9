import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../src/index.ts';
import { start, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();
const order = { type: 'placed', orderId: 'o1' };

/** Sends one order twice, and returns how often it took effect, and the warnings. */
async function sendTwice(jsonPointer: string, { isDefined = false, hasHeader = true } = {}) {
  const { pool } = await newDatabase();
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {} } });
  const warnings: string[] = [];
  const { sendonce } = await start(pool, {
    kafka,
    logger: ({ code, message }) => void (code && warnings.push(`${code} ${message}`)),
  });
  const dedup = { key: { jsonPointer } };
  const defined = defineTopic('orders', { events: { placed: z.object({ orderId: z.string() }) }, dedup });
  let effects = 0;
  const handle = (): void => void effects++;
  if (isDefined) await sendonce.consume({ groupId: 'billing', topics: [defined], handle });
  else await sendonce.consume({ groupId: 'billing', topics: ['orders'], dedup, handle });
  for (const id of ['first', 'second']) {
    const headers = { 'idempotency-key': hasHeader ? id : '' };
    await sendonce.producer.send({ topic: 'orders', value: JSON.stringify(order), headers });
  }
  await sendonce.idle({ failFast: true });
  return { effects, warnings };
}

it.each([
  ['in consume', {}, 'idempotency-key header', []],
  ['in defineTopic', { isDefined: true }, 'idempotency-key header', []],
  ['for events without an idempotency key', { hasHeader: false }, 'position in the log', ['SENDONCE_POSITION_KEY']],
])('a misspelt dedup.key %s gets one warning with both names, and changes no key', async (_, options, used, others) => {
  const text = `SENDONCE_KEY_MISSPELT billing: an event in orders lacks the field "/order_id" that dedup.key names, but has "/orderId". Its ${used} identifies it instead`;
  const warnings = [text, ...others].map((each) => expect.stringContaining(each));
  expect(await sendTwice('/order_id', options)).toEqual({ effects: 2, warnings });
});

it.each([
  ['is spelt correctly', '/orderId', 1],
  ['names a field of another event type', '/refundId', 2],
])('a dedup.key that %s gets no warning', async (_, jsonPointer, effects) => {
  expect(await sendTwice(jsonPointer)).toEqual({ effects, warnings: [] });
});
