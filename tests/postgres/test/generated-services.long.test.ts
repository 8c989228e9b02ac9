/** Generated service code, with the ORMs that generated-services.ci.test.ts leaves out. */
import { describe } from 'vitest';
import { inUtc, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { itRunsServiceCode } from './generated-services-suite.testkit.ts';

const newDatabase = inUtc(useDatabases());

describe.each([
  'Kysely',
  'Kysely on a joined pool',
  'MikroORM',
  'Prisma',
  'Prisma 8',
  'Sequelize',
  'pg-promise',
  'Knex',
])('D3: with %s, a handler', (orm) => itRunsServiceCode(newDatabase, orm));
