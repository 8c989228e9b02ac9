/** The tests of `joined` with Sequelize, pg-promise and Knex, for their oldest and newest versions. */
import { PGlite } from '@electric-sql/pglite';
import { joined } from '@sendonce/client';
import { describe, expect, it, onTestFinished } from 'vitest';
import { start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { allowQueuedQueries, newCluster } from '../../../packages/client/test/databases.testkit.ts';
import { itJoins, legsTable, startService } from './joined.testkit.ts';
import { newKnex, newPgPromise, openKnex, openPgPromise, openSequelize } from './joined-own-pools.testkit.ts';
import { knexUses, moodType, pgPromiseUses, selectTypes, sequelizeUses } from './joined-own-pools-uses.testkit.ts';

const plain = (same) => same;

export function describeOwnPools(newDatabase) {
  describe.each([
    ['Sequelize', openSequelize, sequelizeUses],
    ['pg-promise', openPgPromise, pgPromiseUses],
    ['Knex', openKnex, knexUses],
  ])('a joined %s', (_, open, uses) => {
    itJoins(newDatabase, open, { sharesPool: false });
    itActsAsPlain(newDatabase, open, uses);
    itFollowsTheTransaction(newDatabase, open);
  });
  describe('the options of a library', () => itRespectsOptions(newDatabase));
}

function itActsAsPlain(newDatabase, open, uses) {
  it.each(Object.entries(uses))('gives the plain result, and commits nothing early, for %s', async (name, use) => {
    const service = await startService(newDatabase, open);
    const other = await newDatabase();
    await Promise.all([service.pool.query(moodType), other.pool.query(`${moodType}; ${legsTable}`)]);
    const expected = await use(open(other, plain));
    const seen = await service.sendonce.transaction(async () => [await use(service), await service.legs()]);
    expect(seen).toEqual([expected, []]);
    const rowsIn = async ({ pool }) => (await pool.query('TABLE legs ORDER BY 1, 2')).rows;
    // Nothing awaits the checkouts of these uses.
    const warnings = uses === knexUses && /Objection|a stream/.test(name) ? ['SENDONCE_TAKING_TURNS'] : [];
    expect([await rowsIn(service), service.warnings()]).toEqual([await rowsIn(other), warnings]);
  });

  it('joins on PGlite, where it reads the same values', async () => {
    const [database, postgres] = [await newDatabase(), new PGlite()];
    onTestFinished(() => postgres.close());
    await postgres.exec(`${moodType}; ${legsTable}`);
    await database.pool.query(moodType);
    const { sendonce } = await start({ postgres });
    const { add, transaction, select } = open({ url: `${database.url}_missing` }, joined);
    const values = await sendonce.transaction(() =>
      transaction((tx) => add('a', '1', tx)).then(() => select(selectTypes)),
    );
    expect(values).toEqual(await open(database, plain).select(selectTypes));
    expect((await postgres.query('TABLE legs')).rows).toHaveLength(1);
  });
}

function itFollowsTheTransaction(newDatabase, open) {
  it('has one effect with rerunHandlers, also if it was joined twice', async () => {
    const twice = (db) => joined(joined(db));
    const { handle, add, transaction, legs, warnings } = await startService(newDatabase, open, twice, {
      rerunHandlers: true,
    });
    await handle('ab', async (id) => void (await transaction((tx) => add(id, '1', tx))));
    expect([await legs(), warnings()]).toEqual([['a1', 'b1'], []]);
  });

  it('has one effect if the connection is lost inside its transaction', async () => {
    const { handle, add, transaction, legs, pool } = await startService(newDatabase, open);
    let runs = 0;
    await handle('a', (id, { client }) =>
      transaction(async (tx) => {
        await add(id, `${++runs}`, tx);
        if (runs > 1) return;
        const ended = new Promise((resolve) => client.once('end', resolve));
        await Promise.all([ended, pool.query('SELECT pg_terminate_backend($1)', [client.processID])]);
      }),
    );
    expect(await legs()).toEqual(['a2']);
  });

  it('publishes and cancels in its transactions, inside and outside one of ours', async () => {
    const { sendonce, transaction, warnings } = await startService(newDatabase, open);
    const reminder = { topic: 'invoices', value: "it's $1", idempotencyKey: 'reminder', delayMs: 600_000 };
    const remindAndCancel = async () => {
      await transaction((tx) => sendonce.publish(reminder, { transaction: tx }));
      return transaction((tx) => sendonce.cancel('reminder', { transaction: tx }));
    };
    expect([await remindAndCancel(), await sendonce.transaction(remindAndCancel), warnings()]).toEqual([
      true,
      true,
      [],
    ]);
  });

  it('is refused for another database', async () => {
    const { sendonce, legs } = await startService(newDatabase, open);
    const { add } = open(await newDatabase(), joined);
    await expect(sendonce.transaction(() => add('a', '1'))).rejects.toThrow('cannot join');
    expect(await legs()).toEqual([]);
  });
}

function itRespectsOptions(newDatabase) {
  it.each([
    [{}, openSequelize, 'timezone=Europe/London', 'timezone=Etc/UTC'],
    [{ timezone: '+09:00' }, openSequelize, 'timezone=UTC', 'timezone=<+09>-09'],
    [{ timezone: 'Europe/Berlin' }, openSequelize, 'timezone=Africa/Lagos', 'timezone=Europe/Berlin'],
    [{ searchPath: ['shop', 'public'] }, openKnex, 'search_path=public', 'search_path=shop,public'],
    [{ schema: ['shop', 'public'] }, openPgPromise, 'search_path=public', 'search_path=shop,public'],
  ])('applies the settings of %j, or refuses a pool that lacks them', async (options, open, other, same) => {
    // pg-promise does not await the statement that sets its schema.
    if ('schema' in options) allowQueuedQueries();
    const database = await newDatabase();
    await database.pool.query('CREATE SCHEMA shop');
    const { select } = open(database, joined, options);
    const read = () => select("SELECT timestamptz '2026-07-01Z'::text AS at, current_schema::text");
    const kafka = newCluster();
    const clientWith = (setting) => start({ kafka, postgres: database.connect({ options: `-c ${setting}` }) });
    const [matching, differing] = [await clientWith(same), await clientWith(other)];
    expect(await matching.sendonce.transaction(read)).toEqual(await read());
    const reading = differing.sendonce.transaction(read);
    if (open === openSequelize) expect(await reading).toEqual(await read());
    else await expect(reading).rejects.toThrow(`-c ${same}`);
    expect([matching.warnings(), differing.warnings()]).toEqual([[], []]);
  });

  it('uses the parsers of a Knex or pg-promise connection, and leaves the client’s alone', async () => {
    const { url, pool } = await newDatabase();
    const { sendonce } = await start({ postgres: pool });
    const connection = { connectionString: url, types: { getTypeParser: (oid) => (oid === 20 ? BigInt : String) } };
    const [knex, pgp] = [joined(newKnex(connection)), joined(newPgPromise(connection))];
    const late = joined(newKnex(async () => connection));
    const sql = 'SELECT 5::int8 AS n';
    const rows = await sendonce.transaction(async ({ client }) => [
      ...(await knex.raw(sql)).rows,
      ...(await late.raw(sql)).rows,
      await pgp.one(sql),
      ...(await client.query(sql)).rows,
    ]);
    expect(rows.map(({ n }) => n)).toEqual([5n, 5n, 5n, '5']);
  });

  it('lets Sequelize read its own writes, although it has a replica', async () => {
    const open = (database, wrap) => openSequelize(database, wrap, { replication: { write: {}, read: [{}] } });
    const { sendonce, add, has, warnings } = await startService(newDatabase, open);
    expect(await sendonce.transaction(() => add('a', '1').then(() => has('a', '1')))).toMatchObject({ run: 'a' });
    expect(warnings()).toEqual([]);
  });

  it('lends a connection to a Knex that has no connection settings', async () => {
    const { sendonce, select } = await startService(newDatabase, (_, wrap) => openKnex({}, wrap));
    expect(await sendonce.transaction(() => select('SELECT 1 AS n'))).toEqual([{ n: 1 }]);
  });

  it('lets Knex cancel a query at its timeout', async () => {
    const { sendonce, db, has } = await startService(newDatabase, openKnex);
    const slow = () => has('a', '1').then(() => db.raw('SELECT pg_sleep(600)').timeout(500, { cancel: true }));
    await expect(sendonce.transaction(slow)).rejects.toThrow('Defined query timeout');
  });

  it('refuses a Knex transaction, another driver, and another database that a function names', async () => {
    const { sendonce, db } = await startService(newDatabase, openKnex);
    await expect(db.transaction(joined)).rejects.toThrow('not one of its transactions');
    expect(() => joined(newKnex(undefined, { client: 'mysql' }))).toThrow("the client 'pg'");
    const { url } = await newDatabase();
    const other = joined(newKnex(() => ({ connectionString: url })));
    await expect(sendonce.transaction(() => other('legs'))).rejects.toThrow('cannot join');
  });

  it('leaves another database of the same pg-promise alone', async () => {
    const { sendonce, db } = await startService(newDatabase, openPgPromise);
    const { url, name } = await newDatabase();
    const other = db.$config.pgp(url);
    onTestFinished(() => other.$pool.end());
    expect(await sendonce.transaction(() => other.tx((tx) => tx.one('SELECT current_database() AS name')))).toEqual({
      name,
    });
  });
}
