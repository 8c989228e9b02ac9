// The service of `main.ts`, which copies it into a project. It publishes its argument, and prints each event that it handles.
import pg from 'pg';
import { createClient } from 'sendonce';

console.log('loaded');
const stopping = new Promise((stop) => process.on('SIGTERM', stop));
const postgres = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const sendonce = await createClient({ postgres });
await sendonce.ensureTopics({ orders: { partitions: 3 } });
await sendonce.consume({
  groupId: 'billing',
  topics: ['orders'],
  handle: ({ value }) => console.log(`handled ${value}`),
});
await sendonce.publish({ topic: 'orders', value: process.argv[2], idempotencyKey: process.argv[2] });
await stopping;
await sendonce.close();
await postgres.end();
