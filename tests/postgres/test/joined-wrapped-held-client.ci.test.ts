/** An arrow function wraps a handler's `query`, and sends to the pool's real client, which it keeps in a variable. */
import { createRequire } from 'node:module';
import { joined, outside } from '@sendonce/client';
import pg from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import { billing, idsIn, order, start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { allowQueuedQueries, useDatabases } from '../../../packages/client/test/databases.testkit.ts';

const newDatabase = useDatabases({ migrated: true });
const insert = 'INSERT INTO invoices VALUES ($1)';
/** `query` is read before any client watches it, so sendonce does not see its calls. */
const driverOf = ({ Pool, Client }: typeof pg) => ({ Pool, query: Client.prototype.query });
const [newest, oldest] = [driverOf(pg), driverOf(createRequire(import.meta.url)('pg-8-11'))];
const remedy = "install the wrapper in the pool's connect event";

async function service(poolOptions = {}, clientOptions = {}, { Pool, query: pgQuery } = newest) {
  allowQueuedQueries();
  const { pool: admin, url } = await newDatabase();
  const pool = new Pool({ connectionString: url, max: 4, ...poolOptions }).on('error', () => {});
  onTestFinished(() => pool.end());
  const reals = new Map();
  pool.on('connect', (real) => reals.set(real.processID, real));
  const started = await start({ postgres: pool, ...clientOptions });
  const wrap = (client) => {
    expect(client.query).toBeTypeOf('function');
    const real = reals.get(client.processID);
    client.query = (...args) => pgQuery.apply(real, args);
  };
  return { ...started, pool, wrap, rows: () => idsIn(admin, 'invoices') };
}

it.each([
  ['COMMIT', [`INSERT INTO invoices VALUES ('a')`, 'COMMIT'], newest],
  ['COMMIT on the oldest pg', [`INSERT INTO invoices VALUES ('a')`, 'COMMIT'], oldest],
  ['a write after ROLLBACK', [`ROLLBACK; INSERT INTO invoices VALUES ('a')`], newest],
])('%s is refused at repeatable read, and stores nothing', async (_, statements, driver) => {
  const options = '-c default_transaction_isolation=repeatable\\ read';
  const { sendonce, wrap, rows } = await service({ options }, { relay: false }, driver);
  await sendonce.transaction(({ client }) => client.query('SELECT 1'));
  const ending = sendonce.transaction(async ({ client }) => {
    wrap(client);
    for (const sql of statements) await client.query(sql).catch(() => {});
  });
  const error = await ending.catch((caught) => caught);
  expect(await rows()).toEqual([]);
  expect(error).toMatchObject({ code: 'TRANSACTION_MISUSED', message: expect.stringContaining(remedy) });
});

it.each([
  ['the first handler', 'a', newest],
  ['the first handler on the oldest pg', 'a', oldest],
  ['a handler that starts without a transaction', 'b', newest],
])('a write after the call of %s is refused, instead of committing by itself', async (_, id, driver) => {
  const { sendonce, wrap, rows } = await service({}, {}, driver);
  const { promise: outcome, resolve } = Promise.withResolvers();
  const handle = async ({ value }, { client, call, attempt }) => {
    const wraps = value.id === id && attempt === 1;
    if (wraps) wrap(client);
    await call('charge', async () => 'paid');
    if (wraps) resolve(await client.query(insert, [id]).catch((error) => error));
  };
  await sendonce.consume({ ...billing, handle });
  await sendonce.publish([order('a'), order('b')].map((event) => ({ ...event, key: 'same' })));
  const error = await outcome;
  await sendonce.idle();
  expect(await rows()).toEqual([]);
  expect(error).toMatchObject({ code: 'OUTSIDE_TRANSACTION', message: expect.stringContaining(remedy) });
});

/** A lasting wrapper that passes on only a query's text and values, so that nothing shows whose the query is. */
function keepTextOnly(real) {
  const query = real.query.bind(real);
  real.query = (given, ...rest) =>
    given.text === undefined || given.submit
      ? query(given, ...rest)
      : query({ text: given.text, values: given.values }, ...rest);
}

describe.each([
  ['a plain pool', {}, {}],
  ['the oldest pg', {}, {}, oldest],
  ['a pool whose connections drop a query’s options', { onConnect: keepTextOnly }, {}],
  [
    'such a pool at serializable',
    { onConnect: keepTextOnly },
    { store: { isolationLevel: 'serializable', maxAttempts: 50 } },
  ],
  ['pg’s pipeline mode', { pipeline: true }, {}],
  [
    'pg’s pipeline mode at serializable',
    { pipeline: true },
    { store: { isolationLevel: 'serializable', maxAttempts: 50 } },
  ],
])('on %s', (_, poolOptions, clientOptions, driver = newest) => {
  it('a wrapper that calls the method that it has replaced is never refused', async () => {
    const { sendonce, pool, rows, warnings } = await service(poolOptions, clientOptions, driver);
    const db = joined(pool);
    const failures: unknown[] = [];
    const work = async ({ value: { id } }, { client, call }) => {
      const query = client.query.bind(client);
      client.query = async (...args) => query(...(await args));
      await client.query('SELECT 1');
      await call('reserve', async () => void (await pool.query('DELETE FROM invoices WHERE false')));
      await call('charge', async () => 'paid');
      await outside(() => pool.query('DELETE FROM invoices WHERE false'));
      const audit = await outside(() => pool.connect());
      for (const sql of ['BEGIN', 'DELETE FROM invoices WHERE false', 'COMMIT']) await audit.query(sql);
      audit.release();
      for (const sql of ['BEGIN', 'ROLLBACK', 'BEGIN', 'COMMIT']) await client.query(sql);
      await client.query(insert, [id]);
      await db.query(insert, [`${id}2`]);
      await sendonce.publish({ topic: 'invoices', value: id, delayMs: 600_000 });
    };
    const handle = (message, context) =>
      work(message, context).catch((error) => {
        if (error.code !== '40001') failures.push(error);
        throw error;
      });
    await sendonce.consume({ ...billing, concurrency: 3, handle });
    await sendonce.publish([...'abcd'].map((id) => order(id)));
    await sendonce.idle();
    expect([await rows(), failures, warnings()]).toEqual([[...'abcd'].flatMap((id) => [id, `${id}2`]), [], []]);
  });
});

it.each([
  ['a plain pool', {}],
  ['a pool whose connections drop a query’s options', { onConnect: keepTextOnly }],
])('on %s, sendonce may still begin again for a LOCK TABLE at repeatable read', async (_, poolOptions) => {
  const options = '-c default_transaction_isolation=repeatable\\ read';
  const { sendonce, rows } = await service({ options, ...poolOptions }, { relay: false });
  await sendonce.transaction(async ({ client }) => {
    const query = client.query.bind(client);
    client.query = (...args) => query(...args);
    await client.query('LOCK TABLE invoices');
    await client.query(insert, ['a']);
  });
  expect(await rows()).toEqual(['a']);
});
