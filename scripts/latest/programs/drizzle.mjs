import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text } from 'drizzle-orm/pg-core';
import { joined } from 'sendonce';
import { expectOneEffect, pool } from './one-effect.mjs';

const invoices = pgTable('invoices', { id: text() });
const db = joined(drizzle({ client: pool }));
await expectOneEffect((id, publish) =>
  db.transaction(async (transaction) => {
    await transaction.insert(invoices).values({ id });
    await publish(transaction);
  }),
);
