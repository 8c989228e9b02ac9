/** One side of main.ts. For each turn it handles the given number of events. */
import { createClient } from '@sendonce/client';
import { createMemoryCluster } from '@sendonce/transport-memory';
import pg from 'pg';
import { serveTurns } from '../side-by-side/turns.ts';
import { type Cost, ways } from './ways.ts';

const [way, connectionString, statements] = process.argv.slice(2) as [string, string, string];
const schema = `service_${process.pid}`;
const pool = new pg.Pool({ connectionString, options: `-c search_path=${schema} -c synchronous_commit=off` });
const kafka = createMemoryCluster({ topics: { orders: { partitions: 8 }, invoices: {} } });
const sendonce = await createClient({ kafka, postgres: pool, schema });
await pool.query('CREATE TABLE invoices (id text PRIMARY KEY, note text)');
const { write, publish } = ways[way]!(pool, sendonce);
await sendonce.consume({
  groupId: 'billing',
  topics: ['orders'],
  async handle({ key }, context) {
    for (let sent = 0; sent < Number(statements); sent += 3) await write(`${key} ${sent}`, context);
    await publish({ topic: 'invoices', key, value: { id: String(key) } }, context);
  },
});

await serveTurns(async (length: number): Promise<Cost> => {
  const start = process.threadCpuUsage();
  await sendonce.producer.sendBatch(
    Array.from({ length }, () => ({
      topic: 'orders',
      key: crypto.randomUUID(),
      value: 'order',
      headers: { 'idempotency-key': crypto.randomUUID() },
    })),
  );
  await sendonce.idle();
  const { user, system } = process.threadCpuUsage(start);
  return { cpuUs: (user + system) / length };
});
