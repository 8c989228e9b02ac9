/** Delayed events of tenants that choose the same idempotency key. */
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { start, usePGlite } from '../testkit/service.testkit.ts';

const postgres = usePGlite();
const due = z.object({ customer: z.string().optional(), amount: z.number() });
const byField = { jsonPointer: '/customer' };
const notJson = {
  encode: (value) => Buffer.from(JSON.stringify(value)).toString('hex'),
  decode: (bytes) => JSON.parse(Buffer.from(String(bytes), 'hex')),
};

async function setUp(tenant, options = {}) {
  const kafka = createMemoryCluster({ brokers: 1, topics: { payments: { partitions: 1 } } });
  const { sendonce } = await start({ kafka, postgres });
  const payments = defineTopic('payments', { events: { due }, dedup: { tenant }, ...options });
  const schedule = (customer, amount) => {
    const event = payments.event('due', { customer, amount }, { idempotencyKey: 'rent-1' });
    return sendonce.publish({ ...event, headers: { customer }, delayMs: 3_600_000 });
  };
  const paid = async () => {
    const amounts = [];
    await sendonce.outbox.makeDue();
    await sendonce.consume({
      groupId: 'g',
      topics: [payments],
      handle: ({ value }) => void amounts.push(value.amount),
    });
    await sendonce.idle();
    return amounts;
  };
  return { sendonce, schedule, paid };
}

it.each([
  ['a field', byField],
  ['a header', { header: 'Customer' }],
  ['the record key', 'record-key', { key: ({ customer }) => customer }],
  ['a function of the headers', ({ headers }) => headers.get('customer')],
  ['a function of the value', ({ decodedValue }) => decodedValue.customer],
  ['a list', [byField, () => 7], {}, (customer) => [customer, 7]],
  ['a field behind a codec', byField, { codec: notJson }],
  ['a field of an asynchronous schema', byField, { events: { due: due.refine(async () => true) } }],
])('a tenant in %s replaces and cancels only its own event', async (_, tenant, options, named = (same) => same) => {
  const { sendonce, schedule, paid } = await setUp(tenant, options);
  const long = 'far west '.repeat(30);
  for (const [index, customer] of ['north', 'south', long, 'south'].entries()) await schedule(customer, index);
  await expect(sendonce.cancel('rent-1', { topic: 'payments' })).rejects.toThrow('{ topic, tenant }');
  const cancel = () => sendonce.transaction(({ cancel }) => cancel('rent-1', { tenant: named(long) }));
  expect([await cancel(), await cancel(), await paid()]).toEqual([true, false, [0, 3]]);
});

it('refuses an event or a cancellation whose tenant is missing, even if only one event is waiting', async () => {
  const { sendonce, schedule } = await setUp(byField);
  await schedule('north', 1);
  await expect(schedule(undefined, 2)).rejects.toThrow('finds no tenant');
  for (const tenant of [undefined, null, ' ', [], 0.5, {}])
    await expect(sendonce.cancel('rent-1', { tenant })).rejects.toThrow('tenant must be');
  await expect(sendonce.cancel('rent-1')).rejects.toThrow('{ topic, tenant }');
  expect(await sendonce.cancel('rent-1', { tenant: 'south' })).toBe(false);
  expect(await sendonce.cancel('rent-1', { tenant: 'north' })).toBe(true);
});
