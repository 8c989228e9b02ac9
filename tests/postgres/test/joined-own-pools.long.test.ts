/** The newest Sequelize 6, pg-promise and Knex, with what their oldest versions lack. */

import { joined } from '@sendonce/client';
import { Sequelize } from '@sequelize/core';
import { PostgresDialect } from '@sequelize/postgres';
import { describe, expect, it } from 'vitest';
import { inUtc, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { itJoins, startService } from './joined.testkit.ts';
import { openKnex, openPgPromise, openSequelize } from './joined-own-pools.testkit.ts';
import { describeOwnPools } from './joined-own-pools-suite.testkit.ts';

const newDatabase = inUtc(useDatabases());

describeOwnPools(newDatabase);

describe('a joined Knex whose connectionPool is joined too', () =>
  itJoins(newDatabase, ({ pool }, wrap) => openKnex({}, wrap, { connectionPool: wrap(pool) }), { sharesPool: false }));

describe('a joined pg-promise whose pool the client uses', () => {
  function open(database, wrap) {
    const library = openPgPromise(database, wrap);
    return { ...library, postgres: library.db.$pool };
  }
  itJoins(newDatabase, open, { sharesPool: false });
});

it('runs the hook in which Sequelize sets a tenant', async () => {
  const { sendonce, db, select, warnings } = await startService(newDatabase, openSequelize);
  db.addHook('afterPoolAcquire', (connection) => connection.query("SET app.tenant = 'north'"));
  const rows = await sendonce.transaction(() => select("SELECT current_setting('app.tenant') AS tenant"));
  expect([rows, warnings()]).toEqual([[{ tenant: 'north' }], []]);
});

it('streams with the parsers of a Knex connection', async () => {
  const types = { getTypeParser: (oid) => (oid === 20 ? BigInt : String) };
  const open = ({ url }, wrap) => openKnex({ url: { connectionString: url, types } }, wrap);
  const { sendonce, db } = await startService(newDatabase, open);
  const read = () => db.raw('SELECT 5::int8').stream().toArray();
  expect([await read(), await sendonce.transaction(read)]).toEqual([[{ int8: 5n }], [{ int8: 5n }]]);
});

it('refuses Sequelize 7', () => {
  expect(() => joined(new Sequelize({ dialect: PostgresDialect }))).toThrow('needs Sequelize 6');
});
