/** A user who brings another driver than `pg` is told which, and the lines in the error work. */
import { PGlite } from '@electric-sql/pglite';
import { createClient, joined } from '@sendonce/client';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { drizzle } from 'drizzle-orm/node-postgres';
import { drizzle as onPGlite } from 'drizzle-orm/pglite';
import { drizzle as onPostgresJs } from 'drizzle-orm/postgres-js';
import { drizzle as onPostgresJs1 } from 'drizzle-orm-1/postgres-js';
import { Pool } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';

const newDatabase = useDatabases();
const AsyncFunction = (async () => {}).constructor;

/** Returns the errors of `createClient` and of `joined`, without the option or function that each begins with. */
async function refusalsOf(given) {
  const attempts = [createClient({ postgres: given, kafka: false }), (async () => joined(given))()];
  const results = await Promise.allSettled(attempts);
  return results.map(({ reason }) => reason.message.replace(/^(?:postgres|joined:) /, ''));
}

/** Runs the indented lines of an error, with `names` instead of its imports, and returns the variables `wanted`. */
function follow(message, names, wanted) {
  const lines = message.split('\n').filter((line) => /^ {2}(?!import)/.test(line));
  return AsyncFunction(...Object.keys(names), `${lines.join('\n')} return { ${wanted} };`)(...Object.values(names));
}

async function followOnPg(message, url, more, wanted) {
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {} } });
  const create = (options) => createClient({ ...options, kafka, logger() {} });
  const names = { Pool, joined, drizzle, createClient: create, connectionString: url, ...more };
  const service = await follow(message, names, `pool, sendonce, ${wanted}`);
  onTestFinished(() => service.sendonce.close().then(() => service.pool.end()));
  return { ...service, kafka };
}

async function expectRollbackToUndo({ sendonce, db, pool }) {
  const failing = sendonce.transaction(async () => {
    await db.execute("INSERT INTO invoices VALUES ('a')");
    throw new Error('declined');
  });
  await expect(failing).rejects.toThrow('declined');
  expect((await pool.query('TABLE invoices')).rows).toEqual([]);
}

it('postgres.js is named, and a route can keep it', async () => {
  const { url } = await newDatabase();
  const sql = onPostgresJs(url).$client;
  onTestFinished(() => sql.end());
  const [message, ofJoined] = await refusalsOf(sql);
  expect(message).toMatch(/^cannot use postgres\.js, .* needs the driver pg/);
  expect(ofJoined).toBe(message);
  const { sendonce, kafka } = await followOnPg(message, url, { sql, event: { topic: 'orders', value: 'a' } }, '');
  await sendonce.idle();
  expect(kafka.records('orders').map(({ value }) => String(value))).toEqual(['a']);
});

it.each([
  ['0.45', onPostgresJs],
  ['1.0', onPostgresJs1],
])('Drizzle %s on postgres.js is named, and joins once the lines are followed', async (_, open) => {
  const { url } = await newDatabase();
  const [message, ofJoined] = await refusalsOf(open(url));
  expect(message).toMatch(/^cannot use 'drizzle-orm\/postgres-js'/);
  expect(ofJoined).toBe(message);
  await expectRollbackToUndo(await followOnPg(message, url, {}, 'db'));
});

it('Drizzle on PGlite is named, with either driver', async () => {
  const client = new PGlite();
  onTestFinished(() => client.close());
  const [message, ...others] = [
    ...(await refusalsOf(onPGlite({ client }))),
    ...(await refusalsOf(drizzle({ client }))),
  ];
  expect(message).toMatch(/^cannot use Drizzle on PGlite, with 'drizzle-orm\/pglite'/);
  expect(others).toEqual([message, message, message]);
});
