import { defineTopic } from 'sendonce';
import { z } from 'zod';

export const orders = defineTopic('orders', {
  key: (event) => event.id,
  events: {
    placed: z.object({ id: z.string(), total: z.number() }),
    overdue: z.object({ id: z.string() }),
  },
});
