/** The service in a process of its own: KAFKA_BROKERS, DATABASE_URL, PORT. */
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { Pool } from 'pg';
import { bookPayment } from './ledger.ts';
import { startService } from './service.ts';

const { KAFKA_BROKERS = '', DATABASE_URL, PORT } = process.env;
const pool = new Pool({ connectionString: DATABASE_URL });
pool.on('error', ({ message }) => console.error(message));
const store = postgresStore({ pool });
await store.ensureSchema();
const service = await startService({
  transport: () => createKafkaTransport({ brokers: KAFKA_BROKERS.split(',') }),
  dedup: createDeduplicator({ store, namespace: 'ledger' }),
  apply: (payment, { client }) => bookPayment(payment, client),
  port: Number(PORT),
});
// Whoever started it is gone, and the cluster with it.
process.once('disconnect', () => process.exit(1));
process.channel?.unref();
process.once('SIGTERM', async () => {
  await service.close();
  await pool.end();
});
