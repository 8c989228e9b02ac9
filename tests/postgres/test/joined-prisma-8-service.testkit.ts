/** A service whose handler fails once, to be bundled. It takes a database's URL, and prints the events that were sent. */

import { createClient, joinedPrisma } from '@sendonce/client';
import { newPrisma8 } from '@sendonce/test-services/prisma-8';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Pool } from 'pg';

const pool = new Pool({ connectionString: process.argv[2] });
const kafka = createMemoryCluster({ topics: { orders: {}, invoices: {} } });
const sendonce = await createClient({ postgres: pool, kafka, logger: () => {} });
const db = joinedPrisma(pool, (pg) => newPrisma8(pg));
await sendonce.consume({
  groupId: 'billing',
  topics: ['orders'],
  async handle(_, { attempt }) {
    await db.transaction(async (transaction) => {
      await transaction.orm.public.Leg.create({ run: 'a', leg: String(attempt) });
      await sendonce.publish({ topic: 'invoices', value: String(attempt) }, { transaction });
    });
    if (attempt === 1) throw new Error('interrupted');
  },
});
await sendonce.publish({ topic: 'orders', value: 'a' });
await sendonce.idle();
console.log(String(kafka.records('invoices').map(({ value }) => value)));
await sendonce.close();
await pool.end();
