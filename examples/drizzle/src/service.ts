import { defineTopic } from 'sendonce';
import { z } from 'zod';
import { db, sendonce } from './connections.ts';
import { invoices, orders } from './schema.ts';

export const Order = z.object({ id: z.string().regex(/^[\w-]{1,64}$/), total: z.int32().positive() });
export const orderEvents = defineTopic('shop.orders', { key: (event) => event.id, events: { placed: Order } });

/** Resolves to `false` if an order with this ID exists. */
export function placeOrder(order: z.infer<typeof Order>): Promise<boolean> {
  return db.transaction(async (transaction) => {
    const inserted = await transaction.insert(orders).values(order).onConflictDoNothing().returning();
    if (inserted.length === 0) return false;
    // Without `{ transaction }`, the event would be sent even if the order rolled back.
    await sendonce.publish(orderEvents.event('placed', order), { transaction });
    return true;
  });
}

export async function startInvoicing(): Promise<void> {
  await sendonce.ensureTopics({ 'shop.orders': { partitions: 6 } });
  await sendonce.consume({
    groupId: 'shop-invoicing',
    topics: [orderEvents],
    deadLetterTopic: 'shop.invoicing.dlq',
    async handle({ value: order }) {
      // `db` is joined, so this write is part of the handler's transaction.
      await db.insert(invoices).values({ orderId: order.id, total: order.total });
    },
  });
}
