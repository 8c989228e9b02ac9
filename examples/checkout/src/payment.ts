import { type Client, type Consumer, FetchJsonError } from 'sendonce';
import { z } from 'zod';
import { inOrder, orders, payments } from './topics.ts';

const schema = z.object({ id: z.string() });

export function startPayment(sendonce: Client, provider: string): Promise<Consumer> {
  return sendonce.consume({
    ...inOrder,
    groupId: 'payment',
    topics: [orders], // one topic, so that a cancellation waits behind its charge
    async handle({ value: event }, { client, publish, call }) {
      const { id } = event;
      if (event.type === 'payable') {
        const request = { body: { order: id, amount: event.total }, schema };
        const charge = await call('charge', ({ fetchJson }) => fetchJson(`${provider}/charges`, request)).catch(
          (error) => {
            if (error instanceof FetchJsonError && error.status === 402) return null;
            throw error; // the card may have been charged, so try again
          },
        );
        if (charge === null) return publish(payments.event('declined', { id }));
        await client.query(`INSERT INTO payments VALUES ($1, $2, 'charged')`, [id, charge.id]);
        await publish(payments.event('charged', { id }));
      } else if (event.type === 'cancelled') {
        const [payment] = (await client.query('SELECT charge FROM payments WHERE id = $1', [id])).rows;
        if (payment === undefined) return;
        await call('refund', ({ fetchJson }) => fetchJson(`${provider}/refunds`, { body: payment, schema }));
        await client.query(`UPDATE payments SET status = 'refunded' WHERE id = $1`, [id]);
        await publish(payments.event('refunded', { id }));
      }
    },
  });
}
