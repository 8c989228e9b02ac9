import type { Client, Consumer } from 'sendonce';
import { inOrder, orders, stock } from './topics.ts';

const take = 'UPDATE items SET available = available - $2 WHERE sku = $1 AND available >= $2 RETURNING price';
const release = `
  WITH released AS (DELETE FROM reservations WHERE id = $1 RETURNING sku, quantity)
  UPDATE items SET available = available + quantity FROM released WHERE items.sku = released.sku`;

export function startStock(sendonce: Client): Promise<Consumer> {
  return sendonce.consume({
    ...inOrder,
    groupId: 'stock',
    topics: [orders],
    async handle({ value: event }, { client, publish }) {
      const { id } = event;
      if (event.type === 'placed') {
        const [item] = (await client.query<{ price: number }>(take, [event.sku, event.quantity])).rows;
        if (item === undefined) return publish(stock.event('refused', { id }));
        await client.query('INSERT INTO reservations VALUES ($1, $2, $3)', [id, event.sku, event.quantity]);
        await publish(stock.event('reserved', { id, total: item.price * event.quantity }));
      } else if (event.type === 'cancelled') {
        await client.query(release, [id]);
      }
    },
  });
}
