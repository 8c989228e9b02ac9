/** What applications do with pg's clients and query objects must also work with those of a transaction. */
import { createRequire } from 'node:module';
import { joined } from '@sendonce/client';
import pg from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { start, useDatabases } from '../../../packages/client/test/databases.testkit.ts';

const oldPg: typeof pg = createRequire(import.meta.url)('pg-8-11');
const newDatabase = useDatabases();

async function startOn({ Pool }: typeof pg, onConnect = (_: pg.PoolClient): unknown => null) {
  const real = new Pool({ connectionString: (await newDatabase()).url }).on('connect', onConnect);
  onTestFinished(() => real.end());
  const { sendonce } = await start(real, { relay: false });
  return { sendonce, real, pool: joined(real) };
}

describe('a method that the application replaces on a client', () => {
  it('sees only that client’s calls, and the connection returns to its pool', async () => {
    const { sendonce, real, pool } = await startOn(pg);
    const released = vi.fn();
    const calls = [];
    await sendonce.transaction(async (tx) => {
      const client = await pool.connect();
      const { release } = client;
      real.on('release', released);
      client.release = () => {
        calls.push('release');
        client.release = release;
        release.apply(client);
      };
      expect((await client.query('SELECT 1 AS n')).rows).toEqual([{ n: 1 }]);
      tx.client.release();
      client.release();
    });
    expect(calls).toEqual(['release']);
    expect(released).toHaveBeenCalled();
  });

  it('can be a spy, and can be deleted', async () => {
    const { sendonce } = await startOn(pg);
    await sendonce.transaction(async ({ client }) => {
      const spy = vi.spyOn(client, 'release');
      client.release();
      delete client.release;
      client.release();
      expect(spy).toHaveBeenCalledOnce();
    });
  });

  it('can call the query method of pg’s prototype', async () => {
    const { sendonce, pool } = await startOn(pg);
    const query = vi.fn(pg.Client.prototype.query);
    const result = await sendonce.transaction(async () =>
      Object.assign(await pool.connect(), { query }).query('SELECT 1 AS n'),
    );
    expect(result.rows).toEqual([{ n: 1 }]);
    expect(query).toHaveBeenCalled();
  });

  it('stays on an object that inherits from the client', async () => {
    const { sendonce } = await startOn(pg);
    const result = await sendonce.transaction(({ client }) => {
      const derived = Object.create(client);
      derived.query = (sql) => client.query(`${sql} AS n`);
      return derived.query('SELECT 1');
    });
    expect(result.rows).toEqual([{ n: 1 }]);
  });

  it('may have been defined for good by a listener of the pool', async () => {
    const { sendonce, pool } = await startOn(pg, (client) =>
      Object.defineProperty(client, 'query', { value: client.query.bind(client), writable: true }),
    );
    await sendonce.transaction(async () => {
      const client = await pool.connect();
      expect(Object.keys(client)).toContain('database');
      expect((await client.query('SELECT 1 AS n')).rows).toEqual([{ n: 1 }]);
    });
  });
});

it('a property that the application sets on a client stays on that client', async () => {
  const clients = [];
  const { sendonce, pool } = await startOn(pg, (client) => clients.push(client));
  await sendonce.transaction(async () => {
    const client = Object.assign(await pool.connect(), { isSetUp: true, host: 'one' });
    client.host = 'two';
    expect({ ...client }).toMatchObject({ isSetUp: true, host: 'two', database: clients[0].database });
    expect(client).toBeInstanceOf(pg.Client);
  });
  expect(clients.filter(({ isSetUp, host }) => isSetUp || host === 'two')).toEqual([]);
});

describe('a query object that the application reuses', () => {
  const text = 'SELECT $1::int AS n';
  class Template {
    readonly #text = text;
    get text() {
      return this.#text;
    }
  }

  it.each([
    ['a plain object', { name: 'n', text }],
    ['an instance with a getter', new Template()],
  ])('returns rows after pg’s pool has left its callback on %s', async (_, query) => {
    const { sendonce, pool } = await startOn(oldPg);
    await pool.query(query, [1]);
    expect(await sendonce.transaction(() => pool.query(query, [2]))).toMatchObject({ rows: [{ n: 2 }] });
  });

  it('keeps the application’s own callback', async () => {
    const { sendonce, pool } = await startOn(pg);
    const result = await sendonce.transaction(
      () => new Promise((resolve) => pool.query({ text, values: [1], callback: (_, result) => resolve(result) })),
    );
    expect(result).toMatchObject({ rows: [{ n: 1 }] });
  });

  it('may have a getter that pg does not read', async () => {
    const { sendonce, pool } = await startOn(pg);
    const query = {
      text,
      values: [1n],
      get debug() {
        return JSON.stringify(this.values);
      },
    };
    expect(await sendonce.transaction(() => pool.query(query))).toMatchObject({ rows: [{ n: 1 }] });
  });

  it('is sent as it was when query was called', async () => {
    const { sendonce } = await startOn(pg);
    const query = { text, rowMode: 'array' };
    const results = await sendonce.transaction(({ client }) =>
      Promise.all([1, 2, 3].map((n) => client.query(Object.assign(query, { values: [n] })))),
    );
    expect(results.flatMap(({ rows }) => rows)).toEqual([[1], [2], [3]]);
  });
});
