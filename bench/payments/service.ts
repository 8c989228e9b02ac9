import type pg from 'pg';

export interface Order {
  readonly id: string;
  readonly account: string;
  readonly total: number;
}

export interface ServiceParts {
  readonly pool: pg.Pool;
  readonly brokers: readonly string[];
  /** Also the name of the consumer group. */
  readonly topic: string;
  readonly partitions: number;
  /** The consumer's effect, to run once per order in the transaction that stores its key. */
  book(client: pg.ClientBase, order: Order): Promise<void>;
}

/** Accepts orders, and invoices each once through Kafka. */
export interface Service {
  /** Commits the order's row together with its event. */
  accept(order: Order): Promise<void>;
  /** Stores this many keys of earlier orders. */
  addKeys(count: number): Promise<unknown>;
}

export const businessTables = `
  CREATE TABLE orders (id text PRIMARY KEY, account text, total int);
  CREATE TABLE invoices (id text, total int)`;

export function insertOrder(client: pg.ClientBase, { id, account, total }: Order): Promise<unknown> {
  return client.query('INSERT INTO orders VALUES ($1, $2, $3)', [id, account, total]);
}
