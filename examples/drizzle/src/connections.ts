import { drizzle } from 'drizzle-orm/node-postgres';
import { Pool } from 'pg';
import { createClient, joined } from 'sendonce';

export const pool = new Pool({ connectionString: process.env.DATABASE_URL });
export const db = joined(drizzle({ client: pool }));
export const sendonce = await createClient({ postgres: pool }); // reads KAFKA_BROKERS
