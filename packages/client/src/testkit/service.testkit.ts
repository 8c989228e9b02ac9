import { PGlite } from '@electric-sql/pglite';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeEach, onTestFinished } from 'vitest';
import { createClient } from '../index.ts';

export const tables =
  'CREATE TABLE orders (id text PRIMARY KEY, total int); CREATE TABLE invoices (id text, total int)';

const dropSchema = 'DROP SCHEMA IF EXISTS sendonce CASCADE';
/** Deletes every row of sendonce's tables, except those that the migrations have written. */
const deleteRows = `DO $$ DECLARE name text; BEGIN
  FOR name IN SELECT tablename FROM pg_tables WHERE schemaname = 'sendonce' AND tablename !~ '_(versions|state)$' LOOP
    EXECUTE format('DELETE FROM sendonce.%I', name);
  END LOOP;
END $$`;

/**
 * Returns one database for a whole test file, which is emptied before each test. sendonce's own tables stay, since migrating takes longer
 * than most tests. A file whose tests change those tables, or need a new database, sets `dropsSchema`.
 */
export function usePGlite({ dropsSchema = false } = {}) {
  const db = new PGlite();
  beforeEach(async () => {
    await db.exec(dropsSchema ? dropSchema : deleteRows);
    await db.exec(`DROP SCHEMA public CASCADE; CREATE SCHEMA public; ${tables}`);
  }, 60_000);
  afterAll(() => db.close());
  return db;
}

/** Does what `dropsSchema` does for the running test alone, and leaves none of its changes to the next one. */
export async function useOwnSchema(db) {
  await db.exec(dropSchema);
  onTestFinished(() => db.exec(dropSchema));
}

export async function start(options = {}) {
  const kafka =
    options.kafka ?? createMemoryCluster({ topics: { orders: { partitions: 3 }, invoices: {}, 'billing.dlq': {} } });
  const logs = [];
  const sendonce = await createClient({ logger: (entry) => logs.push(entry), ...options, kafka });
  onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
  const warnings = () => logs.flatMap(({ code }) => code ?? []);
  return { sendonce, kafka, logs, warnings };
}

export const order = (id, total = 20) => ({ topic: 'orders', key: id, value: { id, total } });

export const idsIn = async (db, table) =>
  (await db.query(`SELECT id FROM ${table} ORDER BY id`)).rows.map(({ id }) => id);

export async function bill({ value }, { client, publish }) {
  await client.query('INSERT INTO invoices VALUES ($1, $2)', [value.id, value.total]);
  await publish({ topic: 'invoices', key: value.id, value: { order: value.id } });
}

export const billing = { groupId: 'billing', topics: ['orders'], decode: (bytes) => JSON.parse(bytes), handle: bill };
