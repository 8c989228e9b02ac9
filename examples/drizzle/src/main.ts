import { pool, sendonce } from './connections.ts';
import { createShop } from './route.ts';
import { startInvoicing } from './service.ts';

await startInvoicing();
const server = createShop().listen(process.env.PORT ?? 3000, () => console.log('shop is running'));

await new Promise((stop) => process.on('SIGINT', stop).on('SIGTERM', stop));
server.prependListener('request', (_, response) => response.setHeader('connection', 'close')); // ends busy connections
setTimeout(() => server.closeAllConnections(), 10_000).unref(); // ends stalled ones
await new Promise((resolve) => server.close(resolve));
await sendonce.close();
await pool.end();
process.exit(); // a supervisor's channel, as under PM2, would keep the process alive
