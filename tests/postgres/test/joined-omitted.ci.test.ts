/** With `rerunHandlers`, a handler writes through a pool that sendonce was never given. */

import { joined, outside } from '@sendonce/client';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text } from 'drizzle-orm/pg-core';
import pg from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { billing, order, start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { inUtc, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { newKnex, newSequelize } from './joined-own-pools.testkit.ts';

const newDatabase = inUtc(useDatabases());
const insert = (db, rest = '') => db.query(`INSERT INTO invoices VALUES ($1) ${rest}`, ['a']);
const replacingTrigger = `CREATE FUNCTION put() RETURNS trigger LANGUAGE plpgsql
  AS 'BEGIN DELETE FROM invoices; INSERT INTO invoices VALUES (new.id); RETURN new; END'; CREATE TRIGGER put`;

/** Handles one event with the handler that `open` returns. `idle()` must resolve. */
async function outcomeOf(open, optionsFor = (_) => ({})) {
  const database = await newDatabase();
  const { pool, connect } = database;
  const handler = await open({ ...database, other: connect() });
  const { sendonce, logs } = await start({
    postgres: pool,
    rerunHandlers: true,
    ...optionsFor(database),
  });
  await sendonce.consume({ ...billing, handle: async (_, context) => void (await handler(context)) });
  await sendonce.publish(order('a'));
  await sendonce.idle({ failFast: true });
  const warnings = logs.filter(({ code }) => code).map(({ code, message }) => `${code} ${message}`);
  return { rows: (await pool.query('TABLE invoices')).rowCount, warnings };
}

const openDrizzle = ({ url }) => {
  const db = drizzle(url);
  onTestFinished(() => db.$client.end());
  return () => db.insert(pgTable('invoices', { id: text() })).values({ id: 'a' });
};
const openKnex = ({ url }) => {
  const db = newKnex(url);
  return async () => {
    await db.transaction(async (tx) => void (await tx('invoices').insert({ id: 'a' })));
  };
};
const openSequelize = ({ url }, wrap = (same) => same) => {
  const Invoice = wrap(newSequelize(url)).define('invoice', { id: { type: 'text', primaryKey: true } });
  return async () => void (await Invoice.create({ id: 'a' }));
};
const onOther =
  (work) =>
  ({ other }) =>
  (context) =>
    work(other, context);
const withUniqueIds = (open) => (database) =>
  database.pool.query('ALTER TABLE invoices ADD UNIQUE (id)').then(() => open(database));

it.each([
  ['Drizzle', openDrizzle],
  ['a transaction of Knex', openKnex],
  ['Sequelize', openSequelize],
  ['a second pool', onOther((other) => insert(other))],
  ['ON CONFLICT DO NOTHING that meets no conflict', onOther((other) => insert(other, 'ON CONFLICT DO NOTHING'))],
  [
    'a statement whose comment and text mention a deletion',
    onOther((other) => other.query("/* delete from */ INSERT INTO invoices VALUES ('; drop it')")),
  ],
  [
    'a handler that also reads',
    onOther((other) => other.query("SELECT count(*) FROM invoices WHERE (id IN ('a'))").then(() => insert(other))),
  ],
  [
    'a handler that also makes a call',
    onOther((other, { call }) => insert(other).then(() => call('charge', async () => 1))),
  ],
  [
    'a handler that also publishes',
    onOther((other, { publish }) => insert(other).then(() => publish({ topic: 'invoices', value: 'a' }))),
  ],
])('a row that both runs insert causes one warning with its table and the remedy: %s', async (_, open) => {
  expect(await outcomeOf(open)).toEqual({
    rows: 2,
    warnings: [expect.stringMatching(/^SENDONCE_ESCAPED_WRITE .*both.*INSERT INTO "?invoices.*joined\(\)/)],
  });
});

it('the warning names the place of the INSERT', async () => {
  expect((await outcomeOf(openSequelize)).warnings[0]).toMatch(/, at .*joined-omitted\.ci\.test\.ts:\d+/);
});

it.each([
  ['a joined ORM', (database) => openSequelize(database, joined)],
  ['an upsert', withUniqueIds(onOther((other) => insert(other, 'ON CONFLICT (id) DO UPDATE SET id = excluded.id')))],
  ['an ignored conflict', withUniqueIds(onOther((other) => insert(other, 'ON CONFLICT DO NOTHING')))],
  ['a caught unique violation', withUniqueIds(onOther((other) => insert(other).catch(() => {})))],
  ['a DELETE before the INSERT', onOther((other) => other.query('DELETE FROM invoices').then(() => insert(other)))],
  [
    'a DELETE in outside before the INSERT',
    onOther((other) => outside(() => other.query('DELETE FROM invoices')).then(() => insert(other))),
  ],
  [
    'a check before the INSERT',
    onOther(async (other) => (await other.query('TABLE invoices')).rowCount || insert(other)),
  ],
  ['an INSERT in a call', onOther((other, { call }) => call('store', async () => void (await insert(other))))],
])('%s leaves one row, and causes no warning', async (_, open) => {
  expect(await outcomeOf(open)).toEqual({ rows: 1, warnings: [] });
});

it.each([
  ['in outside', 2, onOther((other) => outside(() => insert(other)))],
  ['beside a write in the transaction', 3, onOther((other, { client }) => insert(other).then(() => insert(client)))],
  ['in another database', 0, () => newDatabase().then(({ pool }) => insert.bind(null, pool, ''))],
])('a line that each run logs %s causes no warning', async (_, rows, open) => {
  expect(await outcomeOf(open)).toEqual({ rows, warnings: [] });
});

it.each([
  [
    'a lock that a function releases',
    0,
    "CREATE FUNCTION unlock() RETURNS void LANGUAGE sql AS 'DELETE FROM invoices'",
    ["INSERT INTO invoices VALUES ('a')", 'SELECT unlock()'],
  ],
  [
    'a lease that an UPDATE releases',
    2,
    "CREATE UNIQUE INDEX ON invoices (id) WHERE id = 'held'",
    ["INSERT INTO invoices VALUES ('held')", "UPDATE invoices SET id = 'released'"],
  ],
  [
    'a temporary table',
    0,
    'CREATE TEMPORARY TABLE stage (id text) ON COMMIT DELETE ROWS',
    ['BEGIN', "INSERT INTO stage VALUES ('a')", 'COMMIT'],
  ],
  [
    'an idempotent view',
    1,
    `CREATE VIEW bills AS TABLE invoices; ${replacingTrigger} INSTEAD OF INSERT ON bills FOR EACH ROW EXECUTE FUNCTION put()`,
    ["INSERT INTO bills VALUES ('a')"],
  ],
  [
    'a table whose trigger replaces the row',
    1,
    `CREATE TABLE "Bills" (id text); ${replacingTrigger} AFTER INSERT ON "Bills" FOR EACH ROW EXECUTE FUNCTION put()`,
    [`INSERT INTO public."Bills" VALUES ('a')`],
  ],
  ...["$$O'Brien$$", "E'O\\'Brien'"].map((name) => [
    `an upsert of ${name}`,
    1,
    'ALTER TABLE invoices ADD UNIQUE (id)',
    [`INSERT INTO invoices VALUES (${name}) ON CONFLICT (id) DO UPDATE SET id = excluded.id || ''`],
  ]),
])('%s causes no warning', async (_, rows, setUp, statements) => {
  const open = async ({ connect }) => {
    const other = connect({ max: 1, idleTimeoutMillis: 0 });
    await other.query(setUp);
    return async () => {
      for (const statement of statements) await other.query(statement);
    };
  };
  expect(await outcomeOf(open)).toEqual({ rows, warnings: [] });
});

it('pg’s class has its own method again once the handlers have ended', async () => {
  const { query } = pg.Client.prototype;
  const tracer = function (...args) {
    return query.apply(this, args);
  };
  pg.Client.prototype.query = tracer;
  onTestFinished(() => void Object.assign(pg.Client.prototype, { query }));
  await outcomeOf(openDrizzle);
  expect(pg.Client.prototype.query).toBe(tracer);
});

it('the handler’s own connection is not taken for another when its pool lends it through a proxy', async () => {
  const traced = ({ connect }) => {
    const postgres = connect();
    const take = postgres.connect.bind(postgres);
    const get = (client, name) =>
      typeof client[name] === 'function' && name !== 'constructor' ? client[name].bind(client) : client[name];
    postgres.connect = (callback) => (callback ? take(callback) : take().then((client) => new Proxy(client, { get })));
    return { postgres };
  };
  const open = onOther((_, { client }) => insert(client));
  expect(await outcomeOf(open, traced)).toEqual({ rows: 1, warnings: [] });
});

it('a spy on pg’s class stays a spy, and the watch returns after the spy is removed', async () => {
  const spy = vi.spyOn(pg.Client.prototype, 'query');
  onTestFinished(() => spy.mockRestore());
  await outcomeOf(openDrizzle);
  expect(pg.Client.prototype.query).toHaveBeenCalled();
  spy.mockRestore();
  expect((await outcomeOf(openDrizzle)).warnings).toHaveLength(1);
});
