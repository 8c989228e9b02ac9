/** Prisma 8 with the model of `prisma.ts`. The contract is written in TypeScript, so Prisma's command, which has telemetry, never runs. */
import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder';
import postgres, { type PostgresClient, type PostgresOptionsBase } from '@prisma/orm-postgres/runtime';
import type { Pool } from 'pg';

const contract = defineContract(
  { requiredCapabilities: [...postgres15, ...postgresDriver] },
  ({ field, model, type }) => ({
    models: {
      Leg: model('Leg', { fields: { run: field.column(type.String()), leg: field.column(type.String()) } })
        .attributes(({ fields, constraints }) => ({ id: constraints.id([fields.run, fields.leg]) }))
        .sql({ table: 'legs' }),
    },
  }),
);

/** Prisma would print that the database is not signed. */
const log = { info() {}, warn() {}, error() {} };

export function newPrisma8(pg: Pool, options: PostgresOptionsBase = {}): PostgresClient<typeof contract> {
  return postgres({ contract, pg, log, ...options });
}
