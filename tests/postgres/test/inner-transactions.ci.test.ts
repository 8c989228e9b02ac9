import { PGlite } from '@electric-sql/pglite';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { afterAll, beforeAll, describe } from 'vitest';
import { testPGlite, testPg } from './inner-transaction-drivers.testkit.ts';

let service: PostgresService;
beforeAll(async () => {
  service = await startPostgres();
});
afterAll(() => service.close());

describe('a handler’s transaction on pg', () => testPg('pg', pg, () => service));
describe('a handler’s transaction on PGlite', () => testPGlite('PGlite', PGlite));
