/** Settings that a library with a pool of its own makes on the connection that a handler lends it. */
import { PGlite } from '@electric-sql/pglite';
import { DataTypes } from 'sequelize';
import { expect, it, onTestFinished } from 'vitest';
import { joined } from '../src/index.ts';
import { billing, order, start } from '../src/testkit/service.testkit.ts';
import { inUtc, useDatabases } from './databases.testkit.ts';
import { newKnex, newPgPromise, newSequelize } from './joined-own-pools.testkit.ts';

const newDatabase = inUtc(useDatabases());
const ignore = () => {};
const notes = 'CREATE TABLE notes (text text); CREATE SCHEMA north; CREATE TABLE north.notes (LIKE notes)';
const selectState = `SELECT current_setting('search_path') AS path, current_setting('TimeZone') AS zone, current_user,
  current_setting('statement_timeout') AS timeout, current_setting('default_transaction_isolation') AS level,
  current_setting('idle_in_transaction_session_timeout') AS idle, NULLIF(current_setting('app.tenant', true), '') AS tenant`;

/** A client whose pool has one connection, which the application sets up itself. */
async function setUp(config = { onConnect: (client) => client.query('SET search_path = public, north') }) {
  const database = await newDatabase();
  await database.pool.query(notes);
  const pool = database.connect({ max: 1, ...config });
  const backend = async () => (await pool.query('SELECT pg_backend_pid()')).rows;
  const state = async () => (await pool.query(selectState)).rows[0];
  return { ...database, ...(await start({ postgres: pool })), state, backend };
}

it('Sequelize’s searchPath applies to its handler, and not to the next handler on that connection', async () => {
  const { sendonce, url, pool } = await setUp();
  const sequelize = joined(newSequelize(url, { dialectOptions: { prependSearchPath: true } }));
  const Note = sequelize.define('note', { text: { type: DataTypes.TEXT, primaryKey: true } });
  const handle = ({ value: { id } }, { client }) =>
    id === 'north'
      ? Note.create({ text: id }, { searchPath: 'north' })
      : client.query('INSERT INTO notes VALUES ($1)', [id]);
  await sendonce.publish(['north', 'shared', 'north', 'shared'].map((id) => ({ ...order(id), key: 'same' })));
  await sendonce.consume({ ...billing, handle, messagesPerTransaction: 4 });
  await sendonce.idle();
  const textsIn = async (table) => (await pool.query(`TABLE ${table}`)).rows.map(({ text }) => text);
  expect(await textsIn('north.notes')).toEqual(['north', 'north']);
  expect(await textsIn('public.notes')).toEqual(['shared', 'shared']);
});

const senders = {
  Sequelize: ({ url }) =>
    (
      (db) => (sql) =>
        db.query(sql)
    )(joined(newSequelize(url))),
  Knex: ({ url }) =>
    (
      (db) => (sql) =>
        db.raw(sql)
    )(joined(newKnex(url))),
  'pg-promise': ({ url }) =>
    (
      (db) => (sql) =>
        db.multi(sql)
    )(joined(newPgPromise(url))),
  'a second pool': ({ connect }) =>
    (
      (db) => (sql) =>
        db.query(sql)
    )(joined(connect())),
};

it.each(Object.keys(senders))('the settings of %s end with the transaction, on the same connection', async (name) => {
  const service = await setUp();
  const { sendonce, state, backend } = service;
  const send = senders[name](service);
  const before = [await state(), await backend()];
  const inside = await sendonce.transaction(async ({ client }) => {
    await send("SET search_path TO north; SET TIME ZONE 'Asia/Tokyo'; SET seed = 0.5");
    await send("SELECT set_config('app.tenant', 'north', false), set_config('statement_timeout', '9s', false)");
    await send('RESET search_path');
    await send('SET search_path TO north, public; SET ROLE pg_monitor');
    return (await client.query(selectState)).rows[0];
  });
  expect(inside).toMatchObject({ path: 'north, public', zone: 'Asia/Tokyo', tenant: 'north', timeout: '9s' });
  expect([await state(), await backend()]).toEqual(before);
});

it.each([
  "SET LOCAL search_path = pg_catalog; SET search_path = north; SELECT set_config('app.tenant', 'a', true)",
  "SELECT set_config('app.' || 'tenant', 'north', false)",
  'SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE',
  "SET idle_in_transaction_session_timeout = '1h'",
  'RESET ALL',
])('the pool has its own settings again after %s, whose old value cannot be read', async (sql) => {
  const service = await setUp();
  const send = senders.Knex(service);
  const before = await service.state();
  await service.sendonce.transaction(async () => {
    for (const each of sql.split('; ')) await send(each);
  });
  expect(await service.state()).toEqual(before);
  expect(service.logs.filter(({ message }) => message.includes('closes its connection'))).toHaveLength(1);
});

it.each([
  'RESET ALL; SET search_path = north',
  "SET LOCAL statement_timeout = '9s'; RESET statement_timeout",
  "SET LOCAL app.tenant = 'north'; SET app.tenant = 'south'",
  "SET LOCAL ROLE pg_monitor; SET default_transaction_isolation = 'serializable'",
])('a pool that does not set up its connections keeps its connection and its settings after %s', async (sql) => {
  const service = await setUp({});
  const send = senders.Knex(service);
  const before = [await service.state(), await service.backend()];
  await service.sendonce.transaction(async () => {
    for (const each of sql.split('; ')) await send(each);
  });
  expect([await service.state(), await service.backend()]).toEqual(before);
});

it('a setting that only another role may make does not fail the commit, and does not stay', async () => {
  const { name, url, pool, connect } = await newDatabase();
  await pool.query(`CREATE ROLE ${name} LOGIN IN ROLE postgres; GRANT ALL ON DATABASE ${name} TO ${name}`);
  const connectionString = Object.assign(new URL(url), { username: name }).href;
  const own = connect({ connectionString, max: 1 });
  const { sendonce } = await start({ postgres: own });
  const send = senders.Knex({ url: connectionString });
  await sendonce.transaction(() => send('SET ROLE postgres; SET session_replication_role = replica'));
  expect((await own.query('SHOW session_replication_role')).rows).toEqual([{ session_replication_role: 'origin' }]);
});

it('a deferred trigger still sees the library’s setting', async () => {
  const service = await setUp();
  const { sendonce, pool } = service;
  await pool.query(`CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql
      AS $$ BEGIN INSERT INTO public.invoices VALUES (current_setting('app.tenant')); RETURN NULL; END $$;
    CREATE CONSTRAINT TRIGGER stamp AFTER INSERT ON notes INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION stamp()`);
  await sendonce.transaction(() => senders.Knex(service)("SET app.tenant = 'north'; INSERT INTO notes VALUES ('a')"));
  expect((await pool.query('TABLE invoices')).rows).toEqual([{ id: 'north' }]);
});

it('a setting that was made before a call, or was refused in an inner transaction, does not fail the event', async () => {
  const { sendonce, url, pool, state } = await setUp();
  const db = joined(newKnex(url));
  const before = await state();
  await sendonce.publish(order('a'));
  const handle = async (_, { call }) => {
    await db.raw('SET search_path TO north');
    await call('charge', ignore);
    await db.transaction((tx) => tx.raw('SET port = 1')).catch(ignore);
    await db('notes').insert({ text: 'a' });
  };
  await sendonce.consume({ ...billing, handle });
  await sendonce.idle();
  expect([(await pool.query('TABLE north.notes')).rowCount, await state()]).toEqual([1, before]);
});

it('a setting that the application makes through the client’s own pool stays, as it does on any pool', async () => {
  const { sendonce, state } = await setUp();
  await sendonce.transaction(({ client }) => client.query('SET search_path TO north'));
  expect(await state()).toMatchObject({ path: 'north' });
});

it('on PGlite, a library’s setting also ends with the transaction', async () => {
  const postgres = new PGlite();
  onTestFinished(() => postgres.close());
  const { sendonce } = await start({ postgres });
  const before = await postgres.query(selectState);
  await sendonce.transaction(() => senders.Knex({})("SET search_path TO north; SET app.tenant = 'north'"));
  expect(await postgres.query(selectState)).toEqual(before);
});
