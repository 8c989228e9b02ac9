import { execFileSync } from 'node:child_process';
import { PrismaPg } from '@prisma/adapter-pg';
import { joined } from 'sendonce';
import { expectOneEffect, pool } from './one-effect.mjs';

// Prisma's command downloads its engine unless this variable names an existing file. Generating does not use the engine.
const env = { ...process.env, PRISMA_SCHEMA_ENGINE_BINARY: process.execPath };
execFileSync(process.execPath, ['node_modules/prisma/build/index.js', 'generate', '--no-hints'], { env });
const { PrismaClient } = await import('./generated/client.ts');
const db = joined(new PrismaClient({ adapter: new PrismaPg(pool) }));
await expectOneEffect((id, publish) =>
  db.$transaction(async (transaction) => {
    await transaction.invoices.create({ data: { id } });
    await publish(transaction);
  }),
);
