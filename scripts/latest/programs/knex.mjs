import knex from 'knex';
import { joined } from 'sendonce';
import { expectOneEffect, url } from './one-effect.mjs';

const db = joined(knex({ client: 'pg', connection: url }));
await expectOneEffect((id, publish) =>
  db.transaction(async (transaction) => {
    await transaction('invoices').insert({ id });
    await publish(transaction);
  }),
);
