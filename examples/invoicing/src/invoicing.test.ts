import { orders } from './events.ts';
import { startInvoicing } from './invoicing.ts';
import { bed, postgres, sendonce } from './setup.ts';

beforeEach(() => startInvoicing(sendonce));

test.each([20, 30])('a repeated order of %i is invoiced once', async (total) => {
  const event = orders.event('placed', { id: 'order-1', total }, { idempotencyKey: 'placed-order-1' });
  await sendonce.publish([event, event]);
  await bed.idle();

  expect((await postgres.query('SELECT * FROM invoices')).rows).toEqual([{ id: 'order-1', total }]);
  expect(bed.kafka.records('invoices', { format: 'json' })).toMatchObject([{ value: { order: 'order-1' } }]);
});

test('an order without a total goes to the dead-letter topic', async () => {
  await sendonce.publish({ topic: 'orders', value: { type: 'placed', id: 'order-1' } });
  await bed.idle({ failFast: false }); // this event is meant to fail

  expect((await postgres.query('SELECT * FROM invoices')).rows).toEqual([]);
  expect(bed.kafka.records('billing.dlq', { format: 'json' })).toMatchObject([{ value: { id: 'order-1' } }]);
});
