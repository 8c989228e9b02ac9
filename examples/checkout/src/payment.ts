import { type Client, type Consumer, FetchJsonError, NotYetError } from 'sendonce';
import { z } from 'zod';
import { inOrder, orders, payments } from './topics.ts';

const schema = z.object({ id: z.string() });
const rateLimit = { provider: 'cards', perSecond: 100 }; // for all instances together

export function startPayment(sendonce: Client, provider: string): Promise<Consumer> {
  return sendonce.consume({
    ...inOrder,
    groupId: 'payment',
    topics: [orders], // one topic, so that a cancellation waits behind its charge
    deadLetterTopic: 'checkout.payment.dlq',
    async handle({ value: event }, { client, publish, call }) {
      const { id } = event;
      if (event.type === 'payable') {
        const at = new Date(process.env.PROVIDER_OPENS_AT ?? 0);
        if (at > new Date()) throw new NotYetError('The provider is closed for maintenance.', { at });
        const request = { body: { order: id, amount: event.total }, schema };
        const charge = await call('charge', ({ fetchJson }) => fetchJson(`${provider}/charges`, request), {
          rateLimit,
        });
        await client.query(`INSERT INTO payments VALUES ($1, $2, 'charged')`, [id, charge.id]);
        await publish(payments.event('charged', { id }));
      } else if (event.type === 'cancelled') {
        const [payment] = (await client.query('SELECT charge FROM payments WHERE id = $1', [id])).rows;
        if (payment === undefined) return;
        const request = { body: payment, schema };
        await call('refund', ({ fetchJson }) => fetchJson(`${provider}/refunds`, request), { rateLimit });
        await client.query(`UPDATE payments SET status = 'refunded' WHERE id = $1`, [id]);
        await publish(payments.event('refunded', { id }));
      }
    },
    async onGiveUp({ value: event }, { error, earlierCalls, publish }) {
      const isDeclined = error instanceof FetchJsonError && error.status === 402; // this answers a lost request too
      const mayHaveCharged = earlierCalls().length > 0 && !isDeclined;
      if (event.type !== 'payable' || mayHaveCharged) throw error; // a person decides
      await publish(payments.event('declined', { id: event.id }));
    },
  });
}
