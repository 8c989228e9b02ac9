import { PGlite } from '@electric-sql/pglite';

export const postgres = new PGlite();

beforeAll(async () => {
  // Run your migrations here.
  await postgres.exec('CREATE TABLE orders (id text, total int); CREATE TABLE invoices (id text, total int)');
}, 60_000);
afterAll(() => postgres.close());
