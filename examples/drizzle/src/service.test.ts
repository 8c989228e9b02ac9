import { beforeAll, expect, test } from 'vitest';
import { db, sendonce } from './connections.ts';
import { invoices } from './schema.ts';
import { orderEvents, placeOrder, startInvoicing } from './service.ts';
import { bed } from './test-setup.ts';

beforeAll(() => startInvoicing());

test('an order is published and invoiced', async () => {
  await placeOrder({ id: 'order-1', total: 20 });
  await bed.idle();

  expect(bed.kafka.records('shop.orders', { format: 'json' })).toMatchObject([{ value: { id: 'order-1' } }]);
  expect(await db.select().from(invoices)).toMatchObject([{ orderId: 'order-1', total: 20 }]);
});

test('an event that is delivered twice is invoiced once', async () => {
  const event = orderEvents.event('placed', { id: 'order-1', total: 30 }, { idempotencyKey: 'placed-order-1' });
  await sendonce.publish([event, event]);
  await bed.idle();

  expect(bed.kafka.records('shop.orders')).toHaveLength(2);
  expect(await db.select().from(invoices)).toMatchObject([{ orderId: 'order-1', total: 30 }]);
});
