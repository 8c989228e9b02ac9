import { integer, pgTable, serial, text } from 'drizzle-orm/pg-core';

export const orders = pgTable('orders', { id: text().primaryKey(), total: integer().notNull() });

export const invoices = pgTable('invoices', {
  number: serial().primaryKey(),
  orderId: text('order_id').notNull(),
  total: integer().notNull(),
});
