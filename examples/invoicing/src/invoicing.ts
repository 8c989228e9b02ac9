import type { Client } from 'sendonce';
import { orders } from './events.ts';

export async function startInvoicing(sendonce: Client): Promise<void> {
  await sendonce.ensureTopics({ orders: { partitions: 6 }, invoices: {} });
  await sendonce.consume({
    groupId: 'billing',
    topics: [orders],
    deadLetterTopic: 'billing.dlq', // for events that keep failing
    handle: async ({ value: event }, { client, publish }) => {
      if (event.type !== 'placed') return;
      await client.query('INSERT INTO invoices VALUES ($1, $2)', [event.id, event.total]);
      await publish({ topic: 'invoices', key: event.id, value: { order: event.id } });
    },
  });
}
