import { defineEntity, MikroORM, p } from '@mikro-orm/postgresql';
import { PostgresDialect } from 'kysely';
import { joined } from 'sendonce';
import { expectOneEffect, pool, url } from './one-effect.mjs';

const Invoice = defineEntity({ name: 'Invoices', properties: { id: p.text().primary() } });
const driverOptions = new PostgresDialect({ pool: joined(pool) });
const orm = joined(new MikroORM({ clientUrl: url, entities: [Invoice], driverOptions }));
await expectOneEffect((id, publish) =>
  orm.em.fork().transactional(async (transaction) => {
    await transaction.insert(Invoice, { id });
    await publish(transaction);
  }),
);
