/** The pool's `connect` listeners when they are late or sendonce closes their connection, and the options that the manual advises instead of them. */
import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { promisify } from 'node:util';
import { joined } from '@sendonce/client';
import pg from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { billing, order, start as startService } from '../../../packages/client/src/testkit/service.testkit.ts';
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

describe('a listener’s setting', () => {
  const setPath = 'SET search_path = app, public';
  const pathOn = async (client) => (await client.query('SHOW search_path')).rows[0].search_path;
  const refusal = { code: 'STORE_SETUP', message: expect.stringContaining('onConnect') };

  /** Starts a client whose pool has one connection. After `renew`, the next caller opens a new one, on which `listener` runs. */
  async function setUp(listener) {
    const postgres = (await newDatabase()).connect({ max: 1 });
    const service = await startService({ postgres, relay: false });
    const renew = async () => (await postgres.connect()).release(true);
    postgres.on('connect', listener);
    await renew();
    return { ...service, postgres, renew, path: () => service.sendonce.transaction(({ client }) => pathOn(client)) };
  }

  /** A listener that sends `sql` only once `finish` is called. That resolves when the statement has run. */
  function lateListener(sql) {
    let finish: () => Promise<unknown>;
    function listener(client) {
      const lookup = Promise.withResolvers();
      const done = lookup.promise.then(() => client.query(sql));
      finish = () => {
        lookup.resolve();
        return done;
      };
      return done;
    }
    return { listener, finish: () => finish() };
  }

  it('fails a transaction that has run without it, and stays after the rollback', async () => {
    const { listener, finish } = lateListener(setPath);
    const { sendonce, postgres, path } = await setUp(listener);
    const running = sendonce.transaction(({ client }) =>
      client.query("INSERT INTO invoices VALUES ('a')").then(finish),
    );
    await expect(running).rejects.toMatchObject(refusal);
    expect([(await postgres.query('TABLE invoices')).rowCount, await path()]).toEqual([0, 'app, public']);
  });

  it('makes an event run again with it, without using an attempt', async () => {
    const { listener, finish } = lateListener(setPath);
    const { sendonce, postgres, kafka } = await setUp(listener);
    async function handle(_, { client }) {
      await client.query("INSERT INTO invoices VALUES (current_setting('search_path'))");
      await finish();
    }
    await (await startService({ kafka })).sendonce.publish(order('a'));
    await sendonce.consume({ ...billing, attempts: 1, deadLetterTopic: 'billing.dlq', handle });
    await vi.waitUntil(async () => (await postgres.query('TABLE invoices')).rowCount, 20_000);
    expect([(await postgres.query('TABLE invoices')).rows, kafka.records('billing.dlq')]).toEqual([
      [{ id: 'app, public' }],
      [],
    ]);
  });

  it('that has once followed a whole transaction is required on later connections', async () => {
    const { listener, finish } = lateListener(setPath);
    const { path, renew } = await setUp(listener);
    await path().then(finish).then(renew);
    await expect(path()).rejects.toMatchObject(refusal);
    await finish();
    expect(await path()).toBe('app, public');
  });

  it('fails nothing if it precedes the first statement, and stays after a rollback', async () => {
    const { listener, finish } = lateListener(setPath);
    const { sendonce, path } = await setUp(listener);
    const throwPath = ({ client }) => finish().then(() => pathOn(client).then((text) => Promise.reject(text)));
    await expect(sendonce.transaction(throwPath)).rejects.toBe('app, public');
    expect(await path()).toBe('app, public');
  });

  it('fails nothing at the end of a chain of statements', async () => {
    const { path } = await setUp(async (client) => {
      for (const sql of ['SELECT 1', "SET app.region = 'eu'", setPath]) await client.query(sql);
    });
    expect(await path()).toBe('app, public');
  });

  it.each(["SET application_name = 'billing'", 'SELECT pg_backend_pid()'])(
    'does not include a late %s',
    async (sql) => {
      const { listener, finish } = lateListener(sql);
      const { sendonce } = await setUp(listener);
      await sendonce.transaction(({ client }) => pathOn(client).then(finish));
    },
  );

  it('does not include what a wrapper that the listener has installed sends with each query', async () => {
    const { path } = await setUp((client) => {
      const query = client.query.bind(client);
      client.query = (...args) => query("SET app.trace = '1'").then(() => query(...args));
    });
    expect([await path(), await path()]).toEqual(Array(2).fill('"$user", public'));
  });
});
