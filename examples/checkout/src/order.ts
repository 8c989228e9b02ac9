import type { Client, Consumer } from 'sendonce';
import { inOrder, orders, payments, stock } from './topics.ts';

/** Resolves to the order's ID, or to `null` if the request's key was used with another body. */
export function placeOrder(
  sendonce: Client,
  key: string,
  body: { sku: string; quantity: number },
): Promise<string | null> {
  const delayMs = Number(process.env.ORDER_TIMEOUT_MS ?? 900_000);
  return sendonce.transaction(async ({ client, publish }) => {
    const id = crypto.randomUUID();
    const insert = `INSERT INTO orders VALUES ($1, $2, $3, 'pending') ON CONFLICT (request_key) DO NOTHING`;
    if ((await client.query(insert, [id, key, body])).rowCount === 1) {
      await publish(orders.event('placed', { id, ...body }));
      await publish(orders.event('overdue', { id }, { delayMs, idempotencyKey: `overdue-${id}` }));
      return id;
    }
    const sameRequest = 'SELECT id FROM orders WHERE request_key = $1 AND body = $2';
    return (await client.query<{ id: string }>(sameRequest, [key, body])).rows[0]?.id ?? null;
  });
}

export function startOrder(sendonce: Client): Promise<Consumer> {
  return sendonce.consume({
    ...inOrder,
    groupId: 'order',
    topics: [orders, stock, payments],
    async handle({ value: event }, { client, publish, cancel }) {
      if (!['reserved', 'charged', 'refused', 'declined', 'overdue'].includes(event.type)) return;
      const { id } = event;
      // Events of different topics run at the same time. The lock makes them take turns, and the first outcome stands.
      const pending = await client.query(`SELECT id FROM orders WHERE id = $1 AND status = 'pending' FOR UPDATE`, [id]);
      if (pending.rowCount === 0) return;
      if (event.type === 'reserved') return publish(orders.event('payable', { id, total: event.total }));

      const status = event.type === 'charged' ? 'confirmed' : 'cancelled';
      await client.query('UPDATE orders SET status = $2 WHERE id = $1', [id, status]);
      await cancel(`overdue-${id}`);
      await publish(orders.event(status, { id }));
    },
  });
}
