import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { beforeAll, expect, test } from 'vitest';
import { db } from './connections.ts';
import { createShop } from './route.ts';
import { invoices, orders } from './schema.ts';
import { startInvoicing } from './service.ts';
import { bed } from './test-setup.ts';

const order = { id: 'order-1', total: 20 };
const invoice = { number: expect.any(Number), orderId: 'order-1', total: 20 };
let url: string;

beforeAll(async () => {
  await startInvoicing();
  const server = createShop().listen(0, '127.0.0.1');
  await once(server, 'listening');
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/orders`;
  return () => server.close().closeAllConnections();
});

const post = async (body: object) => (await fetch(url, { method: 'POST', body: JSON.stringify(body) })).status;

test('simultaneous copies of a request place one order, which is invoiced', async () => {
  const statuses = await Promise.all([post(order), post(order), post(order)]);
  await bed.idle();

  expect(statuses.sort()).toEqual([201, 409, 409]);
  expect(await db.select().from(orders)).toEqual([order]);
  expect(await db.select().from(invoices)).toEqual([invoice]);
});

test('an invalid or oversized request is refused, and publishes nothing', async () => {
  expect(await post({ ...order, total: -1 })).toBe(400);
  expect(await post({ ...order, note: 'x'.repeat(10_000) })).toBe(413);
  await bed.idle();

  expect(bed.kafka.records('shop.orders')).toEqual([]);
});

test('an order placed while Kafka is down is invoiced when Kafka returns', async () => {
  bed.kafka.broker(1).kill();
  expect(await post(order)).toBe(201);
  bed.kafka.broker(1).restart();
  await bed.idle();

  expect(await db.select().from(invoices)).toEqual([invoice]);
});
