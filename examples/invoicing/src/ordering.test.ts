import { postgres } from './database.ts';
import { placeOrder } from './ordering.ts';
import { idle, kafka, sendonce } from './setup.ts';

test('an order is stored and published', async () => {
  await placeOrder(sendonce, 'order-1', 20);
  await idle();

  expect((await postgres.query('SELECT * FROM orders')).rows).toEqual([{ id: 'order-1', total: 20 }]);
  expect(kafka.records('orders', { format: 'json' })).toMatchObject([
    { key: 'order-1', value: { type: 'placed', id: 'order-1', total: 20 } },
  ]);
});

test('an order that is rolled back is not published', async () => {
  const checkout = sendonce.transaction(async () => {
    await placeOrder(sendonce, 'order-1', 20);
    throw new Error('Out of stock');
  });
  await expect(checkout).rejects.toThrow('Out of stock');
  await idle();

  expect((await postgres.query('SELECT * FROM orders')).rows).toEqual([]);
  expect(kafka.records('orders')).toEqual([]);
});

test('an order placed while Kafka is down is published when Kafka returns', async () => {
  kafka.broker(1).kill();
  await placeOrder(sendonce, 'order-1', 20);
  kafka.broker(1).restart();
  await idle();

  expect(kafka.records('orders')).toHaveLength(1);
});
