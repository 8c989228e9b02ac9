/** The tests of `joined`, with the oldest supported version of each SQL library in place of the workspace's. */
import { PrismaPg } from '@prisma/adapter-pg';
import { joined } from '@sendonce/client';
import { generatePrismaClient } from '@sendonce/test-services/prisma';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { inUtc, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { orms } from './generated-services-orms.testkit.ts';
import { itRunsServiceCode, usePrisma } from './generated-services-suite.testkit.ts';
import { itJoins, openPg } from './joined.testkit.ts';
import { openTypeorm, usingPrisma } from './joined-orms.testkit.ts';
import { newPgPromise } from './joined-own-pools.testkit.ts';
import { describeOwnPools } from './joined-own-pools-suite.testkit.ts';
import { describeQueryBuilders } from './joined-query-builders-suite.testkit.ts';

const { requireOldest, oldest } = await vi.hoisted(async () => {
  const requireOldest = await (await import('@sendonce/test-services/oldest-libraries')).oldestLibraries();
  return { requireOldest, oldest: (name) => ({ ...requireOldest(name), default: requireOldest(name) }) };
});
vi.mock('@prisma/adapter-pg', () => oldest('@prisma/adapter-pg'));
vi.mock('drizzle-orm', () => oldest('drizzle-orm'));
vi.mock('drizzle-orm/node-postgres', () => oldest('drizzle-orm/node-postgres'));
vi.mock('drizzle-orm/pg-core', () => oldest('drizzle-orm/pg-core'));
vi.mock('knex', () => oldest('knex'));
vi.mock('kysely', () => oldest('kysely'));
vi.mock('pg', () => oldest('pg'));
vi.mock('pg-promise', () => oldest('pg-promise'));
vi.mock('pg-query-stream', () => oldest('pg-query-stream'));
vi.mock('sequelize', () => oldest('sequelize'));
vi.mock('typeorm', () => oldest('typeorm'));

const newDatabase = inUtc(useDatabases());

describeOwnPools(newDatabase);
describeQueryBuilders(newDatabase);

it('refuses pg-promise with a promise library', async () => {
  const { url } = await newDatabase();
  expect(() => joined(newPgPromise(url, { promiseLib: class extends Promise {} }))).toThrow('remove its option');
  expect(() => joined(newPgPromise(url, { promiseLib: Promise }))).not.toThrow();
});

describe.each([
  ['pg', openPg],
  ['TypeORM', openTypeorm],
])('%s', (_, open) => itJoins(newDatabase, open));

describe('Prisma', () => {
  const prismaClient = usePrisma('Prisma', requireOldest);
  itJoins(newDatabase, ({ pool }, wrap) => usingPrisma(wrap(new (prismaClient())({ adapter: new PrismaPg(pool) }))));

  describe('as the steps from the Rust engine create it', () => {
    function open({ url }, wrap) {
      const prisma = wrap(new (prismaClient())({ adapter: new PrismaPg({ connectionString: url }) }));
      onTestFinished(() => prisma.$disconnect());
      return usingPrisma(prisma);
    }
    itJoins(newDatabase, open, { sharesPool: false });
  });

  it('gives a client on the Rust engine the steps to leave it', async () => {
    const { PrismaClient, remove } = await generatePrismaClient(requireOldest, 'library');
    onTestFinished(remove);
    const { url, pool } = await newDatabase();
    for (const options of [{ datasourceUrl: url }, { adapter: new PrismaPg(pool) }]) {
      const prisma = new PrismaClient(options);
      expect(() => joined(prisma)).toThrow(/npm install.*engineType = "client".*prisma generate.*new PrismaPg/s);
      // The client starts to load its engine, which is not installed.
      await prisma._engine.libraryInstantiationPromise.catch(() => {});
    }
  });
});

// The workspace's MikroORM and Prisma 8 are also the oldest supported ones.
describe.each(Object.keys(orms).filter((orm) => orm !== 'MikroORM' && orm !== 'Prisma 8'))(
  'D3: with %s, a handler',
  (orm) => itRunsServiceCode(newDatabase, orm, requireOldest),
);
