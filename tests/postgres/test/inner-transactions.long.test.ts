import { createRequire } from 'node:module';
import type { PGlite } from '@electric-sql/pglite';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { PGlite as LowestPGlite } from 'pglite-lowest';
import { afterAll, beforeAll, describe } from 'vitest';
import { testPGlite, testPg } from './inner-transaction-drivers.testkit.ts';

const require = createRequire(import.meta.url);
const lowestPg = require('pg-lowest') as typeof pg;

let service: PostgresService;
beforeAll(async () => {
  service = await startPostgres();
});
afterAll(() => service.close());

describe.each([
  ['the lowest supported pg', lowestPg, false],
  ['pg behind PgBouncer', pg, true],
])('a handler’s transaction on %s', (name, driver, bounced) => testPg(name, driver, () => service, bounced));

describe.each(['the lowest supported PGlite'])('a handler’s transaction on %s', (name) =>
  testPGlite(name, LowestPGlite as unknown as typeof PGlite),
);
