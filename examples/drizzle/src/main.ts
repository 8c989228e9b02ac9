import { drizzle } from 'drizzle-orm/node-postgres';
import { migrate } from 'drizzle-orm/node-postgres/migrator';
import { Pool } from 'pg';
import { createClient, joined } from 'sendonce';
import { createShop } from './route.ts';
import { startInvoicing, topics } from './service.ts';

const pool = new Pool({ connectionString: process.env.DATABASE_URL });
const db = joined(drizzle({ client: pool }));
await migrate(db, { migrationsFolder: 'migrations' });
const sendonce = await createClient({ postgres: pool, strict: true, maxTransactionMs: 30_000 }); // reads KAFKA_BROKERS
await sendonce.ensureTopics(topics);
await startInvoicing(sendonce, db);
const server = createShop(sendonce, db).listen(process.env.PORT ?? 3000, () => console.log('shop is running'));

await new Promise((stop) => process.on('SIGINT', stop).on('SIGTERM', stop));
server.prependListener('request', (_, response) => response.setHeader('connection', 'close')); // ends busy connections
setTimeout(() => server.closeAllConnections(), 10_000).unref(); // ends stalled ones
await new Promise((resolve) => server.close(resolve));
await sendonce.close();
await pool.end();
process.exit(); // a supervisor's channel, as under PM2, would keep the process alive
