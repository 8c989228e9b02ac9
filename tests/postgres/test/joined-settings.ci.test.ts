/** The warning that a joined library's settings do not apply in a handler, and the pool options that it gives. */

import { joined } from '@sendonce/client';
import { CompiledQuery } from 'kysely';
import { describe, expect, it } from 'vitest';
import { start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { inUtc, newCluster, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { newKysely } from './joined-orms.testkit.ts';
import { openKnex, openPgPromise, openSequelize } from './joined-own-pools.testkit.ts';

const newDatabase = inUtc(useDatabases());
const selectSettings = `SELECT timestamptz '2030-01-01 20:00Z'::text AS at, current_schemas(false)::text AS path, current_user::text AS role,
  current_setting('statement_timeout') AS statement_timeout, current_setting('lock_timeout') AS lock_timeout`;

const sequelize = (options) => (database) => openSequelize(database, joined, options).select;
const withConnection = (open, connection, options?) => (database) =>
  open({ url: { connectionString: database.url, ...connection } }, joined, options).select;
const knexAfterCreate = (sql) =>
  withConnection(openKnex, {}, { pool: { afterCreate: (client, done) => client.query(sql, done) } });
function secondPool(config) {
  return ({ connect }) => {
    const pool = joined(connect(config));
    return async (sql) => (await pool.query(sql)).rows;
  };
}

/** `run` starts a client on a pool with `config`. It returns the settings that the library sees in a transaction, and the warnings. */
async function setUp(open) {
  const database = await newDatabase();
  await database.pool.query('CREATE SCHEMA shop; CREATE SCHEMA "North shop"');
  const [select, kafka] = [open(database), newCluster()];
  // A transaction waits for the comparison only if the two pools have different addresses.
  const connectionString = `${database.url}?application_name=client`;
  async function run(config, options = {}, before = async (_) => {}) {
    const postgres = database.connect({ connectionString, ...config });
    const { sendonce, logs } = await start({ kafka, postgres, ...options });
    const settings = await sendonce.transaction(({ client }) => before(client).then(() => select(selectSettings)));
    await sendonce.idle();
    return { settings, warnings: logs.filter(({ code }) => code).map(({ code, message }) => `${code} ${message}`) };
  }
  return { ...database, select, run };
}

describe('the warning gives the pool options that end it, for', () => {
  it.each([
    [
      'Sequelize’s time zone +05:30',
      sequelize({ timezone: '+05:30' }),
      { options: '-c timezone=+05:30' },
      { options: '-c timezone=<+05:30>-05:30' },
    ],
    ['Sequelize’s time zone -08:00', sequelize({ timezone: '-08:00' }), {}, { options: '-c timezone=<-08>+08' }],
    [
      'Sequelize’s default time zone',
      sequelize({}),
      { options: '-c timezone=Asia/Tokyo' },
      { options: '-c timezone=UTC' },
    ],
    [
      'Sequelize’s named time zone and timeout',
      sequelize({ timezone: 'Europe/Berlin', dialectOptions: { statement_timeout: 60_000 } }),
      {},
      { options: '-c timezone=Europe/Berlin', statement_timeout: 60_000 },
    ],
    [
      'Knex’s statement_timeout',
      withConnection(openKnex, { statement_timeout: 50_000 }),
      {},
      { statement_timeout: 50_000 },
    ],
    [
      'a lock_timeout from Knex’s afterCreate',
      knexAfterCreate("SET lock_timeout = '1min'"),
      {},
      { lock_timeout: 60_000 },
    ],
    [
      'Knex’s search path with a space',
      withConnection(openKnex, {}, { searchPath: ['North shop', 'public'] }),
      {},
      { options: '-c search_path="North\\ shop",public' },
    ],
    [
      'a timeout of pg-promise that is stricter than the client’s',
      withConnection(openPgPromise, { options: '-c statement_timeout=50s' }),
      { statement_timeout: 90_000 },
      { statement_timeout: 50_000 },
    ],
    ['a second pool’s statement_timeout', secondPool({ statement_timeout: 50_000 }), {}, { statement_timeout: 50_000 }],
    [
      'a second pool’s options',
      secondPool({ options: '--search_path=shop,\\ public -c lock_timeout=50s' }),
      {},
      { options: '-c search_path=shop,public', lock_timeout: 50_000 },
    ],
  ])('%s', async (_, open, config, expected) => {
    const { select, run } = await setUp(open);
    const { settings, warnings } = await run(config);
    expect(settings).not.toEqual(await select(selectSettings));
    expect(warnings).toEqual([expect.stringContaining('SENDONCE_JOINED_POOL_DIFFERS')]);
    const printed = JSON.parse(/pool (\{.*\})/.exec(warnings[0])[1].replace(/(\w+): /g, '"$1": '));
    expect(printed).toEqual(expected);
    const options = [config.options, printed.options].join(' ').trim();
    expect(await run({ ...config, ...printed, options })).toEqual({
      settings: await select(selectSettings),
      warnings: [],
    });
  });
});

describe('there is no warning if', () => {
  const hook = (sql) => sequelize({ hooks: { afterPoolAcquire: (connection) => connection.query(sql) } });
  const kyselyHook =
    (sql) =>
    ({ connect }) => {
      const onReserveConnection = (connection) => connection.executeQuery(CompiledQuery.raw(sql));
      const db = joined(newKysely(joined(connect()), { onReserveConnection }));
      return (text) => db.executeQuery(CompiledQuery.raw(text));
    };
  it.each([
    [
      'only the client’s pool has timeouts',
      withConnection(openKnex, {}),
      { statement_timeout: 50_000, lock_timeout: 50_000 },
    ],
    ['the client’s timeout is stricter', secondPool({ statement_timeout: 90_000 }), { statement_timeout: 50_000 }],
    [
      'the pools write one timeout in different ways',
      knexAfterCreate("SET statement_timeout = '1min'"),
      { options: '-c statement_timeout=60000' },
    ],
    [
      'the library has an idle timeout, which sendonce replaces',
      secondPool({ idle_in_transaction_session_timeout: 9_000 }),
      {},
    ],
    ['Sequelize’s hook sets the timeout at each checkout', hook("SET statement_timeout = '50s'"), {}],
    ['Kysely’s hook sets the timeout at each checkout', kyselyHook("SET statement_timeout = '50s'"), {}],
    [
      'Kysely’s hook sets the timeout with set_config',
      kyselyHook("SELECT set_config('statement_timeout', '50s', false)"),
      {},
    ],
  ])('%s', async (_, open, config) => {
    const { run } = await setUp(open);
    expect((await run(config)).warnings).toEqual([]);
  });

  it.each([
    ['client', "SET LOCAL statement_timeout = '50s'"],
    ['client', "SET LOCAL statement_timeout = '90s'"],
    ['library', "SELECT set_config('statement_timeout', '50s', true)"],
  ])('the handler’s %s sends %s', async (who, sql) => {
    const { run, select } = await setUp(withConnection(openKnex, { statement_timeout: 50_000 }));
    const { warnings } = await run({}, {}, (client) => (who === 'client' ? client.query(sql) : select(sql)));
    expect(warnings).toEqual([]);
  });

  it('the client’s pool lifts a timeout that the library has only from the database', async () => {
    const { pool, name, run } = await setUp(withConnection(openKnex, {}));
    await pool.query(`ALTER DATABASE ${name} SET statement_timeout = '50s'`);
    expect((await run({ statement_timeout: 90_000 })).warnings).toEqual([]);
  });
});

it.each(['client', 'library'])(
  'a lost timeout is reported although the handler’s %s first sets a tenant',
  async (who) => {
    const { run, select } = await setUp(withConnection(openKnex, { statement_timeout: 50_000 }));
    const sql = "SELECT set_config('app.tenant', 'north', true)";
    const { warnings } = await run({}, {}, (client) => (who === 'client' ? client.query(sql) : select(sql)));
    expect(warnings).toEqual([expect.stringContaining('its statement_timeout is 50000 ms, but they run with none')]);
  },
);

it('the warning names other options that differ beside a timeout, and does not show their values', async () => {
  const { run } = await setUp(secondPool({ options: '-c app.secret=sesame', statement_timeout: 50_000 }));
  const { warnings } = await run({});
  expect(warnings).toEqual([expect.stringMatching(/different "options".*statement_timeout: 50000/)]);
  expect(warnings[0]).not.toContain('sesame');
});

it('a lost timeout does not fail a test under rerunHandlers, but another search path does', async () => {
  const { run } = await setUp(secondPool({ statement_timeout: 50_000 }));
  expect((await run({}, { rerunHandlers: true })).warnings).toHaveLength(1);
  const onOtherPath = run({ options: '-c search_path=shop' }, { rerunHandlers: true });
  await expect(onOtherPath).rejects.toMatchObject({ code: 'UNSAFE_HANDLER' });
});
