import { transactionPool } from '@sendonce/consumer-dedup/postgres';
import { drizzle } from 'drizzle-orm/node-postgres';
import { numeric, pgTable, text } from 'drizzle-orm/pg-core';
import type { PoolClient } from 'pg';
import type { Payment } from './service.ts';

/** Without a constraint on `payment`: one that was booked twice must be seen. */
export const createEntries =
  'CREATE TABLE entries (payment text NOT NULL, account text NOT NULL, amount numeric NOT NULL)';

const entries = pgTable('entries', {
  payment: text().notNull(),
  account: text().notNull(),
  amount: numeric({ mode: 'number' }).notNull(),
});

/** One booking in so many fails between its two writes. */
const failEvery = 100;
let bookings = 0;
const failed = new Set<string>();

/** Books a debit and a credit, each in a transaction of the ORM. Only the deduplication transaction keeps the two together. */
export async function bookPayment({ key: payment, account, amount }: Payment, client: PoolClient): Promise<void> {
  const db = drizzle(transactionPool(client));
  await db.transaction((tx) => tx.insert(entries).values({ payment, account, amount: -amount }));
  if (++bookings % failEvery === 0 && !failed.has(payment)) {
    failed.add(payment);
    throw new Error('an injected failure between debit and credit');
  }
  await db.transaction((tx) => tx.insert(entries).values({ payment, account: 'merchant', amount }));
}
