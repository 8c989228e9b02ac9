/** Generated service code, with the ORMs that generated-services.test.ts leaves out. */
import { PrismaPg } from '@prisma/adapter-pg';
import { generatePrismaClient } from '@sendonce/test-services/prisma';
import { CompiledQuery, Kysely, PostgresDialect } from 'kysely';
import { afterAll, beforeAll, describe } from 'vitest';
import { joined } from '../src/index.ts';
import { useDatabases } from './databases.testkit.ts';
import { itRunsServiceCode } from './generated-services-suite.testkit.ts';

const newDatabase = useDatabases();

describe('D3: with Kysely, a handler', () =>
  itRunsServiceCode(newDatabase, 'bare pool', ({ db, sendonce }) => {
    function of(on) {
      const query = async (text, values) => (await on.executeQuery(CompiledQuery.raw(text, values))).rows;
      return {
        query,
        transaction: (level, work) =>
          (level ? on.transaction().setIsolationLevel(level) : on.transaction()).execute((tx) => work(of(tx))),
        async savepoint(work) {
          await query('SAVEPOINT step');
          await work(of(on)).catch((error) => query('ROLLBACK TO step').then(() => Promise.reject(error)));
          await query('RELEASE step');
        },
        publish: (event) => sendonce.publish(event, { transaction: on }),
      };
    }
    return of(new Kysely({ dialect: new PostgresDialect({ pool: db }) }));
  }));

describe('D3: with Prisma, a handler', () => {
  let generated = null;
  beforeAll(async () => {
    generated = await generatePrismaClient();
  });
  afterAll(() => generated.remove());
  const levels = { 'repeatable read': 'RepeatableRead', serializable: 'Serializable' };
  const withSqlState = (error) => {
    const { originalCode } = error.meta?.driverAdapterError?.cause ?? error.cause ?? {};
    return Promise.reject(Object.assign(error, { code: originalCode ?? error.code }));
  };

  itRunsServiceCode(newDatabase, 'callback', ({ pool, sendonce }) => {
    const of = (on) => ({
      // Prisma cannot read the result of a function that returns void.
      query: (text, values = []) =>
        on[text.startsWith('SELECT n') ? '$queryRawUnsafe' : '$executeRawUnsafe'](text, ...values).catch(withSqlState),
      transaction: (level, work) =>
        on
          .$transaction((tx) => work(of(tx)), { isolationLevel: levels[level], maxWait: 60_000, timeout: 60_000 })
          .catch(withSqlState),
      savepoint: (work) => on.$transaction((tx) => work(of(tx))),
      publish: (event) => sendonce.publish(event, { transaction: on }),
    });
    return of(joined(new generated.PrismaClient({ adapter: new PrismaPg(pool) })));
  });
});
