import { PGlite } from '@electric-sql/pglite';

export const postgres = new PGlite();

beforeAll(async () => {
  // Run your migrations here.
  await postgres.exec('CREATE TABLE orders (id text, total int); CREATE TABLE invoices (id text, total int)');
  await postgres.exec('CREATE TABLE requests (key text PRIMARY KEY, body jsonb, order_id text)');
}, 60_000);
afterAll(() => postgres.close());
