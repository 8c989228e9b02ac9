/** A handler writes through a pool or ORM that is not joined. */

import { AsyncLocalStorage } from 'node:async_hooks';
import { joined, outside } from '@sendonce/client';
import { Run } from '@sendonce/postgres';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text } from 'drizzle-orm/pg-core';
import pg from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { billing, order, start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { inUtc, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { newKnex, newPgPromise, newSequelize } from './joined-own-pools.testkit.ts';

const newDatabase = inUtc(useDatabases({ migrated: true }));
const insert = (db, rest = '') => db.query(`INSERT INTO invoices VALUES ($1) ${rest}`, ['a']);
const allowed = (rows) => ({ rows, failure: null, warnings: [] });
const refusal = {
  rows: 0,
  failure: 'OUTSIDE_TRANSACTION',
  warnings: [expect.stringMatching(/INSERT INTO "?invoices.*, at .*joined-omitted\.ci\.test\.ts:\d+.*joined\(\)/i)],
};

const heldBack = expect.stringMatching(/held back.*outside\(\)/);

/** Lets time pass for a write that has just been started. */
async function pass(ms) {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'], shouldAdvanceTime: true });
  vi.spyOn(Run.current().session, 'idleMs', 'get').mockReturnValue(ms);
  onTestFinished(() => vi.useRealTimers());
  await vi.advanceTimersByTimeAsync(15_000);
}

/** Handles one event with the handler that `open` returns. */
async function outcomeOf(open, optionsFor = (_) => ({})) {
  const database = await newDatabase();
  const { pool, connect } = database;
  const handler = await open({ ...database, other: connect() });
  const { sendonce, kafka, logs } = await start({ postgres: pool, ...optionsFor(database) });
  const handle = async (_, context) => void (await handler(context));
  await sendonce.consume({ ...billing, handle, attempts: 1, deadLetterTopic: 'billing.dlq' });
  await sendonce.publish(order('a'));
  await sendonce.idle();
  const warnings = logs.filter(({ code }) => /ESCAPED_WRITE|TAKING_TURNS/.test(code)).map(({ message }) => message);
  const failure = kafka.records('billing.dlq')[0]?.headers['parked-error-code']?.toString() ?? null;
  return { rows: (await pool.query('TABLE invoices')).rowCount, failure, warnings };
}

const openDrizzle = ({ url }) => {
  const db = drizzle(url);
  onTestFinished(() => db.$client.end());
  return async () => void (await db.insert(pgTable('invoices', { id: text() })).values({ id: 'a' }));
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

async function onConnection(pool, work, take = () => pool.connect()) {
  const connection = await take();
  try {
    return await work(connection);
  } finally {
    connection.release();
  }
}

it.each([
  ['a second pool', onOther((other) => insert(other))],
  ['the client’s own pool', (database) => () => insert(database.pool)],
  ['a connection of a second pool', onOther((other) => onConnection(other, insert))],
  ['a connection of the client’s own pool', (database) => () => onConnection(database.pool, insert)],
  ['a handler that catches the error', onOther((other) => insert(other).catch(() => {}))],
  ['WITH', onOther((other) => other.query("WITH new AS (INSERT INTO invoices VALUES ('a') RETURNING 1) TABLE new"))],
  ['a second statement', onOther((other) => other.query("CREATE TABLE t (); INSERT INTO invoices VALUES ('a')"))],
])('a write through %s is refused before it happens, with its table, line and remedy', async (_, open) => {
  expect(await outcomeOf(open)).toEqual(refusal);
});

it.each([
  ['Drizzle', openDrizzle],
  ['a transaction of Knex', openKnex],
  ['Sequelize', openSequelize],
  [
    'pg-promise, which has its own copy of pg',
    ({ url }) => insert.bind(null, newPgPromise({ connectionString: url }), ''),
  ],
])('a write through %s is refused before it happens', async (_, open) => {
  expect(await outcomeOf(open)).toMatchObject({
    rows: 0,
    warnings: [expect.stringMatching(/INSERT INTO.*joined\(\)/i)],
  });
});

it('a write that the handler awaits through a callback is refused once the handler stands still', async () => {
  const open = onOther(async (other) => {
    const writing = new Promise((resolve) => other.query("INSERT INTO invoices VALUES ('a')", resolve));
    await pass(60_000);
    throw await writing;
  });
  expect(await outcomeOf(open)).toEqual({ ...refusal, warnings: [heldBack, ...refusal.warnings] });
});

it.each([
  ['is written if the handler commits', () => {}, null, undefined],
  [
    'is refused if the handler fails, as at the timeout of a wait for it',
    () => new URL(''),
    'ERR_INVALID_URL',
    refusal.failure,
  ],
])('the log line of a slow handler %s', async (_, end, failure, code) => {
  let written: Promise<unknown>;
  const open = onOther(async (other) => {
    written = new Promise((resolve) => other.query("INSERT INTO invoices VALUES ('a')", resolve));
    await pass(15_000);
    end();
  });
  expect([(await outcomeOf(open)).failure, (await written)?.code]).toEqual([failure, code]);
});

it('a write in outside() through an open transaction of a joined library fails the run, and a read does not', async () => {
  const inTransaction = (sql) => (database) => {
    const db = joined(newKnex(database.url));
    return () => db.transaction((tx) => outside(() => tx.raw(sql)).catch(() => {}));
  };
  const write = await outcomeOf(inTransaction("INSERT INTO invoices VALUES ('a')"));
  expect(write).toMatchObject({ rows: 0, failure: 'TRANSACTION_MISUSED' });
  expect(await outcomeOf(inTransaction('TABLE invoices'))).toEqual(allowed(0));
});

it('a write in a transaction of a joined library may inherit the async context of an outside() that has ended', async () => {
  const open = (database) => {
    const db = joined(newKnex(database.url));
    return async () => {
      const inWorker = await outside(() => AsyncLocalStorage.snapshot());
      await db.transaction((tx) => inWorker(async () => await tx('invoices').insert({ id: 'a' })));
    };
  };
  expect(await outcomeOf(open)).toEqual(allowed(1));
});

it.each([
  ['a joined ORM', 1, (database) => openSequelize(database, joined)],
  ['a read', 0, onOther((other) => other.query("SELECT 'insert into invoices' FROM invoices"))],
  ['a library’s set-up', 0, onOther((other) => other.query('CREATE TABLE t (); ALTER TABLE t ADD id int'))],
  ['a write in outside', 1, onOther((other) => outside(() => insert(other)))],
  ['a write in a call', 1, onOther((other, { call }) => call('store', async () => void (await insert(other))))],
  ['a write to another database', 0, () => newDatabase().then(({ pool }) => insert.bind(null, pool, ''))],
  [
    'a write on a connection that was taken in outside',
    1,
    (database) => () => onConnection(null, insert, () => outside(() => database.pool.connect())),
  ],
  [
    'a write in a transaction that was begun in outside',
    1,
    onOther((other) =>
      onConnection(other, async (connection) => {
        await outside(() => connection.query('BEGIN'));
        await insert(connection);
        await connection.query('COMMIT');
      }),
    ),
  ],
])('%s is not refused', async (_, rows, open) => {
  expect(await outcomeOf(open)).toEqual(allowed(rows));
});

it('a log line that the handler does not await is written after its run, with a warning', async () => {
  let logging: Promise<unknown>;
  let during: unknown;
  const open = onOther(async (other, { client }) => {
    logging = insert(other);
    during = (await client.query('SELECT pg_sleep(0.05), count(*)::int FROM invoices')).rows[0].count;
  });
  const outcome = await outcomeOf(open);
  expect(outcome).toMatchObject({ failure: null, warnings: [heldBack] });
  expect([during, await logging]).toMatchObject([0, { rowCount: 1 }]);
});

it('pg’s class has its own method again once the client has closed', async () => {
  const { query } = pg.Client.prototype;
  const tracer = function (...args) {
    return query.apply(this, args);
  };
  pg.Client.prototype.query = tracer;
  onTestFinished(() => void Object.assign(pg.Client.prototype, { query }));
  const { sendonce } = await start({ postgres: (await newDatabase()).pool });
  expect(pg.Client.prototype.query).not.toBe(tracer);
  await sendonce.close();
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
  expect(await outcomeOf(open, traced)).toEqual(allowed(1));
});

it('a spy on pg’s class stays a spy, and the watch works beside it', async () => {
  const spy = vi.spyOn(pg.Client.prototype, 'query');
  onTestFinished(() => spy.mockRestore());
  expect(await outcomeOf(onOther((other) => onConnection(other, insert)))).toEqual(refusal);
  expect(pg.Client.prototype.query).toHaveBeenCalled();
});
