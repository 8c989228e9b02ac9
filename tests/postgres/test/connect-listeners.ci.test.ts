/** The pool's `connect` listeners when sendonce closes a connection, and the options that the manual advises instead of them. */
import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { promisify } from 'node:util';
import { joined } from '@sendonce/client';
import pg from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { start, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { newKnex } from './joined-own-pools.testkit.ts';

const oldPg: typeof pg = createRequire(import.meta.url)('pg-8-11');
const newDatabase = useDatabases();

/** The program has a process of its own, because an unhandled rejection must end it, and because a joined library stays joined. */
async function run(...args: string[]) {
  const program = [join(import.meta.dirname, 'slow-listener-program.ts'), (await newDatabase()).url, ...args];
  const { stdout } = await promisify(execFile)(process.execPath, ['--conditions=@sendonce/source', ...program]);
  return JSON.parse(stdout);
}

it.each(['knex', 'second pool', 'own pool', 'client'])(
  'a slow listener’s query on a connection that a setting through %s has cost does not end the process',
  async (library) => {
    expect(await run(library)).toEqual({ lateQuery: 'rejected' });
  },
);

it('a listener’s own error on a connection that stays open still ends the process', async () => {
  await expect(run('knex', 'throws')).rejects.toMatchObject({
    stderr: expect.stringContaining('The lookup has failed'),
  });
});

it('the pool’s once, off and listeners work as without sendonce, and listeners keep their order', async () => {
  const { url, connect } = await newDatabase();
  joined(newKnex(url));
  const calls = [];
  const [first, single, removed] = ['first', 'single', 'removed'].map((name) => vi.fn(() => calls.push(name)));
  const pool = connect().on('connect', first).once('connect', single).on('connect', removed);
  await start(pool, { relay: false });
  expect(calls.slice(0, 3)).toEqual(['first', 'single', 'removed']);
  expect(pool.listeners('connect')).toEqual([first, removed]);
  pool.off('connect', removed);
  calls.length = 0;
  const clients = await Promise.all(Array.from({ length: pool.totalCount + 1 }, () => pool.connect()));
  for (const client of clients) client.release();
  expect([...new Set(calls)]).toEqual(['first']);
  expect(first.mock.contexts.at(-1)).toBe(pool);
});

it.each([
  ['onConnect on the newest pg', pg, 'onConnect', 'app'],
  ['verify on the newest pg', pg, 'verify', 'app'],
  ['verify on the oldest pg', oldPg, 'verify', 'app'],
  ['onConnect on the oldest pg, which ignores it', oldPg, 'onConnect', '"$user", public'],
])(
  'a connection’s set-up in %s gives every transaction the expected search_path',
  async (_, { Pool }, option, path) => {
    const setUp = (client) => setImmediate().then(() => client.query('SET search_path = app'));
    const options = { onConnect: setUp, verify: (client, done) => setUp(client).then(() => done(), done) };
    const pool = new Pool({ connectionString: (await newDatabase()).url, [option]: options[option] });
    onTestFinished(() => pool.end());
    const { sendonce } = await start(pool, { relay: false });
    const show = () => sendonce.transaction(({ client }) => client.query('SHOW search_path'));
    const results = await Promise.all(Array.from({ length: 20 }, show));
    expect(results.map(({ rows }) => rows[0].search_path)).toEqual(Array(20).fill(path));
  },
);
