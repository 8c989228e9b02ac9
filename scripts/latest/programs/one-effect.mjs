// The programs in this folder are copied into a new project, and import what was installed there. Each uses its library as the manual does.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { Pool } from 'pg';
import { createClient } from 'sendonce';
import { createMemoryCluster } from 'sendonce/transport-memory';

export const url = process.env.DATABASE_URL;
export const pool = new Pool({ connectionString: url });
export const insert = 'INSERT INTO invoices VALUES ($1)';

/**
 * Delivers one order twice, to a handler that writes, publishes and fails once. Exits with 0 only if that has left one row and one event.
 *
 * `write(id, publish, client)` inserts an invoice, and calls `publish` with its transaction, if it has one. `options` are for the client, and
 * `dedup` for the consumer.
 */
export async function expectOneEffect(write, { dedup, ...options } = {}) {
  const { postgres = pool } = options;
  await postgres.query('CREATE TABLE invoices (id text)');
  const kafka = createMemoryCluster({ topics: { orders: {}, invoices: {} } });
  const warnings = [];
  const logger = ({ code, message }) => code && !message.includes('interrupted') && warnings.push(message);
  const sendonce = await createClient({ postgres, kafka, logger, ...options });
  const publish = (transaction) =>
    sendonce.publish({ topic: 'invoices', value: 'order-1' }, transaction && { transaction });
  let runs = 0;
  const book = async ({ client }) => {
    await write('order-1', publish, client);
    if (++runs === 1) throw new Error('interrupted');
  };
  // With its store in Redis, a handler has no transaction of its own.
  const handle = (_, context) => (dedup ? sendonce.transaction(book) : book(context));
  await sendonce.consume({ groupId: 'billing', topics: ['orders'], handle, dedup });
  const order = { topic: 'orders', value: 'order-1', idempotencyKey: randomUUID() };
  for (const copy of [order, order]) await sendonce.publish(copy);
  await sendonce.idle({ timeoutMs: 60_000 });
  const { rows } = await postgres.query('TABLE invoices');
  assert.deepEqual(
    { orders: kafka.records('orders').length, runs, rows, events: kafka.records('invoices').length, warnings },
    { orders: 2, runs: 2, rows: [{ id: 'order-1' }], events: 1, warnings: [] },
  );
  await sendonce.close();
  process.exit(0);
}
