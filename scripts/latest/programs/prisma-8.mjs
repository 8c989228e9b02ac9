import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder';
import postgres from '@prisma/orm-postgres/runtime';
import { joinedPrisma } from 'sendonce';
import { expectOneEffect, pool } from './one-effect.mjs';

const contract = defineContract(
  { requiredCapabilities: [...postgres15, ...postgresDriver] },
  ({ field, model, type }) => ({
    models: {
      Invoice: model('Invoice', { fields: { id: field.column(type.String()).id() } }).sql({ table: 'invoices' }),
    },
  }),
);
const db = joinedPrisma(pool, (pg) => postgres({ contract, pg, verifyContractSignature: false }));
await expectOneEffect((id, publish) =>
  db.transaction(async (transaction) => {
    await transaction.orm.public.Invoice.create({ id });
    await publish(transaction);
  }),
);
