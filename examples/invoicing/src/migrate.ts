import { Pool } from 'pg';
import { z } from 'zod';

const tables = {
  shop: `CREATE TABLE IF NOT EXISTS orders (id text, total int);
    CREATE TABLE IF NOT EXISTS requests (key text PRIMARY KEY, body jsonb, order_id text)`,
  billing: 'CREATE TABLE IF NOT EXISTS invoices (id text, total int)',
};

const service = z.enum(['shop', 'billing']).parse(process.argv[2]);
const pool = new Pool({ connectionString: process.env.DATABASE_URL });
await pool.query(tables[service]);
await pool.end();
