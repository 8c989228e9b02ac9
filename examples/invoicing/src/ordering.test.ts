import { placeOrder } from './ordering.ts';
import { bed, postgres, sendonce } from './setup.ts';

test('an order is stored and published', async () => {
  await placeOrder(sendonce, 'order-1', 20);
  await bed.idle();

  expect((await postgres.query('SELECT * FROM orders')).rows).toEqual([{ id: 'order-1', total: 20 }]);
  expect(bed.kafka.records('orders', { format: 'json' })).toMatchObject([
    { key: 'order-1', value: { type: 'placed', id: 'order-1', total: 20 } },
  ]);
});

test('an order that is rolled back is not published', async () => {
  const checkout = sendonce.transaction(async () => {
    await placeOrder(sendonce, 'order-1', 20);
    throw new Error('Out of stock');
  });
  await expect(checkout).rejects.toThrow('Out of stock');
  await bed.idle();

  expect((await postgres.query('SELECT * FROM orders')).rows).toEqual([]);
  expect(bed.kafka.records('orders')).toEqual([]);
});

test('an order placed while Kafka is down is published when Kafka returns', async () => {
  bed.kafka.broker(1).kill();
  await placeOrder(sendonce, 'order-1', 20);
  bed.kafka.broker(1).restart();
  await bed.idle();

  expect(bed.kafka.records('orders')).toHaveLength(1);
});
