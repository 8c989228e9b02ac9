import { createServer } from 'node:http';
import { Pool } from 'pg';
import { createClient } from 'sendonce';
import { z } from 'zod';
import { startOrder } from './order.ts';
import { startPayment } from './payment.ts';
import { route } from './route.ts';
import { startStock } from './stock.ts';
import { tables } from './tables.ts';
import { topics } from './topics.ts';

const service = z.enum(['order', 'stock', 'payment']).parse(process.argv[2]);
const pool = new Pool({ connectionString: process.env.DATABASE_URL });
await pool.query(tables[service]);
const sendonce = await createClient({ postgres: pool }); // reads KAFKA_BROKERS
await sendonce.ensureTopics(topics);

if (service === 'order') await startOrder(sendonce);
if (service === 'stock') await startStock(sendonce);
if (service === 'payment') await startPayment(sendonce, process.env.PROVIDER_URL ?? 'http://127.0.0.1:3001');
const server = service === 'order' ? createServer((request, response) => route(sendonce, request, response)) : null;
server?.listen(process.env.PORT ?? 3000);
console.log(`${service} is running`);

await new Promise((stop) => process.on('SIGINT', stop).on('SIGTERM', stop));
server?.prependListener('request', (_, response) => response.setHeader('connection', 'close')); // ends busy connections
setTimeout(() => server?.closeAllConnections(), 10_000).unref(); // ends stalled ones
if (server !== null) await new Promise((resolve) => server.close(resolve));
await sendonce.close();
await pool.end();
process.exit(); // a supervisor's channel, as under PM2, would keep the process alive
