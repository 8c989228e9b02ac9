import { drizzle } from 'drizzle-orm/node-postgres';
import { migrate } from 'drizzle-orm/node-postgres/migrator';
import { type Client, joined } from 'sendonce';
import { createTestBed } from 'sendonce/testing';
import { topics } from './service.ts';

export const bed = createTestBed({ topics });
const pool = await bed.database();
export const db = joined(drizzle({ client: pool }));
await migrate(db, { migrationsFolder: 'migrations' });
export let sendonce: Client;

beforeEach(async () => {
  await bed.reset();
  sendonce = await bed.client({ postgres: pool, strict: true, rerunHandlers: true, maxTransactionMs: 10_000 });
});
afterAll(() => bed.close());
