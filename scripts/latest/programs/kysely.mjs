import { Kysely, PostgresDialect } from 'kysely';
import { joined } from 'sendonce';
import { expectOneEffect, pool } from './one-effect.mjs';

const db = joined(new Kysely({ dialect: new PostgresDialect({ pool: joined(pool) }) }));
await expectOneEffect((id, publish) =>
  db.transaction().execute(async (transaction) => {
    await transaction.insertInto('invoices').values({ id }).execute();
    await publish(transaction);
  }),
);
