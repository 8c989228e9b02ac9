import { joined } from 'sendonce';
import { DataSource, EntitySchema } from 'typeorm';
import { expectOneEffect, url } from './one-effect.mjs';

const Invoice = new EntitySchema({ name: 'invoices', columns: { id: { type: 'text', primary: true } } });
const db = joined(await new DataSource({ type: 'postgres', url, entities: [Invoice] }).initialize());
await expectOneEffect((id, publish) =>
  db.transaction(async (transaction) => {
    await transaction.insert(Invoice, { id });
    await publish(transaction);
  }),
);
