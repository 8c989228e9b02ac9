import type { Client } from 'sendonce';
import { orders } from './events.ts';

export async function placeOrder(sendonce: Client, id: string, total: number): Promise<void> {
  await sendonce.transaction(async ({ client, publish }) => {
    await client.query('INSERT INTO orders VALUES ($1, $2)', [id, total]);
    await publish(orders.event('placed', { id, total }));
  });
}
