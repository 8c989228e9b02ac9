import { defineTopic } from 'sendonce';
import { z } from 'zod';

const order = z.object({ id: z.string() });
const priced = order.extend({ total: z.int() });

export const orders = defineTopic('checkout.orders', {
  key: (event) => event.id,
  events: {
    placed: order.extend({ sku: z.string(), quantity: z.int() }),
    payable: priced,
    overdue: order,
    confirmed: order,
    cancelled: order,
  },
});
export const stock = defineTopic('checkout.stock', {
  key: (event) => event.id,
  events: { reserved: priced, refused: order },
});
export const payments = defineTopic('checkout.payments', {
  key: (event) => event.id,
  events: { charged: order, declined: order, refunded: order },
});

export const topics = Object.fromEntries([orders, stock, payments].map(({ name }) => [name, { partitions: 3 }]));

/** A failed event holds up only its own order. With retry topics, a cancellation could overtake it. */
export const inOrder = { holdKeys: true, concurrency: 10 } as const;
