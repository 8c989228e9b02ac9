/** A library's hook can send SQL between the call of its `transaction` method and the BEGIN. The callback must still be recognised. */
import { setImmediate } from 'node:timers/promises';
import { PrismaPg } from '@prisma/adapter-pg';
import { joined } from '@sendonce/client';
import { DataSource } from 'typeorm';
import { describe, expect, it, onTestFinished } from 'vitest';
import { inUtc, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { usePrisma } from './generated-services-suite.testkit.ts';
import { barrier, once, openPg, startService } from './joined.testkit.ts';
import { itMarksCallbacks } from './joined-callbacks.testkit.ts';
import { openTypeorm, usingPrisma } from './joined-orms.testkit.ts';
import { openKnex, openPgPromise, openSequelize } from './joined-own-pools.testkit.ts';

const newDatabase = inUtc(useDatabases());
const prismaClient = usePrisma('Prisma');
const setTenant = "SELECT set_config('app.tenant', 'north', false)";

const libraries = {
  'Sequelize’s afterPoolAcquire': (database, wrap) =>
    openSequelize(database, wrap, { hooks: { afterPoolAcquire: (connection) => connection.query(setTenant) } }),
  'Sequelize’s beforeQuery': (database, wrap) =>
    openSequelize(database, wrap, { hooks: { beforeQuery: (_, { connection }) => connection.query(setTenant) } }),
  'a wrapper around Knex’s acquireConnection'(database, wrap) {
    const library = openKnex(database, wrap);
    const { client } = library.db;
    const acquire = client.acquireConnection.bind(client);
    client.acquireConnection = () => acquire().then((connection) => connection.query(setTenant).then(() => connection));
    return library;
  },
  'pg-promise’s transact': (database, wrap) =>
    openPgPromise(database, wrap, { transact: ({ client, ctx }) => ctx.finish || client.query(setTenant) }),
  async 'TypeORM’s beforeTransactionStart'(database, wrap) {
    const library = await openTypeorm(database, wrap);
    library.postgres.subscribers.push({ beforeTransactionStart: ({ queryRunner }) => queryRunner.query(setTenant) });
    return library;
  },
  'a wrapper around Prisma’s adapter'({ pool }, wrap) {
    class TenantAdapter extends PrismaPg {
      async connect() {
        const adapter = await super.connect();
        const start = adapter.startTransaction.bind(adapter);
        adapter.startTransaction = (level) =>
          adapter.executeRaw({ sql: setTenant, args: [], argTypes: [] }).then(() => start(level));
        return adapter;
      }
    }
    return usingPrisma(wrap(new (prismaClient())({ adapter: new TenantAdapter(pool) })));
  },
};

describe.each(Object.entries(libraries))('if %s sets a tenant, a handler', (_, open) =>
  itMarksCallbacks(newDatabase, open),
);

it('a transaction on a joined pool does not take the callback of an unjoined TypeORM for its own', async () => {
  const { handle, url, db, transaction, kafka } = await startService(newDatabase, openPg);
  // Joining one data source wraps the `transaction` method of all.
  await openTypeorm({ url }, joined);
  const unjoined = await new DataSource({ type: 'postgres', url }).initialize();
  onTestFinished(() => unjoined.destroy());
  const handler = (_, { publish }) =>
    unjoined.transaction(async () => {
      await db.query('SELECT 1');
      const [begun, published] = [barrier(2), barrier(2)];
      const declined = transaction(() =>
        begun()
          .then(published)
          .then(() => Promise.reject(new Error('declined'))),
      );
      await begun().then(() => setImmediate());
      await publish({ topic: 'invoices', value: 'parallel' });
      await Promise.all([published(), expect(declined).rejects.toThrow('declined')]);
    });
  await handle('a', handler, once);
  // The transaction has no callback of its own, so the event may be its own or a parallel one.
  expect(kafka.records('invoices')).toEqual([]);
  expect(`${kafka.records(once.deadLetterTopic)[0].headers['parked-error']}`).toContain('nothing says whether');
});
