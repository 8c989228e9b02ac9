import type pg from 'pg';
import type { Order } from './order.ts';
import type { Setup } from './setup.ts';

/** The topic's name is also that of the consumer group. */
export interface ServiceParts extends Omit<Setup, 'name'> {
  readonly pool: pg.Pool;
  /** The consumer's effect, to run once per order in the transaction that stores its key. */
  book(client: pg.ClientBase, order: Order): Promise<void>;
}

/** Accepts orders, and invoices each once through Kafka. */
export interface Instance {
  /** Commits the order's row, and publishes its event. */
  accept(order: Order): Promise<void>;
  /** Only sendonce has a relay that can be on standby. */
  relayState?(): string | undefined;
}

/** An instance with an outbox and a table of idempotency keys. */
export interface Service extends Instance {
  /** Stores this many keys of earlier orders. */
  addKeys(count: number): Promise<unknown>;
  /** Stores the keys of two retention periods, and leaves the outbox as a backlog does. */
  age(keysPerPeriod: number): Promise<void>;
}

export const businessTables = `
  CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, account text, total int);
  CREATE TABLE IF NOT EXISTS invoices (id text, total int)`;

export function insertOrder(client: pg.ClientBase, { id, account, total }: Order): Promise<unknown> {
  return client.query('INSERT INTO orders VALUES ($1, $2, $3)', [id, account, total]);
}

export async function insertInvoice(client: pg.ClientBase, { id, total }: Order): Promise<void> {
  await client.query('INSERT INTO invoices VALUES ($1, $2)', [id, total]);
}

/** Fills an outbox with 100 MB, empties it and vacuums it. The rows come and go in one transaction, so that no relay sends them. */
export async function passBacklog(pool: pg.Pool, table: string, columns: string): Promise<void> {
  await pool.query(`INSERT INTO ${table} (id, ${columns}) SELECT 1e9 + n, 'backlog', repeat('x', 1000) FROM generate_series(1, 100000) n;
    DELETE FROM ${table} WHERE id > 1e9`);
  await pool.query(`VACUUM ANALYZE ${table}`);
}
