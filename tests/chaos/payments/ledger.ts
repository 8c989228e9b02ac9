import { sql } from 'drizzle-orm';
import type { NodePgDatabase } from 'drizzle-orm/node-postgres';
import { integer, pgTable, text } from 'drizzle-orm/pg-core';
import type { Payment } from './payment.ts';

/** Entries and receipts have no unique constraint, which would hide a repeated effect. */
export const createTables = `CREATE TABLE requests (key text PRIMARY KEY, payment text NOT NULL);
  CREATE TABLE approvals (payment text NOT NULL);
  CREATE TABLE entries (payment text NOT NULL, charge text NOT NULL, account text NOT NULL, amount int NOT NULL);
  CREATE TABLE balances (account text PRIMARY KEY, amount int NOT NULL);
  CREATE TABLE receipts (payment text NOT NULL)`;

const entries = pgTable('entries', { payment: text(), charge: text(), account: text(), amount: integer() });
const balances = pgTable('balances', { account: text(), amount: integer() });

/** One booking in so many fails between its two writes. */
const failEvery = 100;
let bookings = 0;
const failed = new Set<string>();

/** Books a debit and a credit, each in a transaction of the ORM. Only the handler's transaction keeps the two together. */
export async function bookPayment(payment: Payment, charge: string, db: NodePgDatabase): Promise<void> {
  const book = (account: string, amount: number): Promise<void> =>
    db.transaction(async (tx) => {
      await tx.insert(entries).values({ payment: payment.id, charge, account, amount });
      const set = { amount: sql`${balances.amount} + ${amount}` };
      await tx.insert(balances).values({ account, amount }).onConflictDoUpdate({ target: balances.account, set });
    });
  await book(payment.account, -payment.amount);
  if (++bookings % failEvery === 0 && !failed.has(payment.id)) {
    failed.add(payment.id);
    throw new Error('an injected failure between debit and credit');
  }
  await book('merchant', payment.amount);
}
