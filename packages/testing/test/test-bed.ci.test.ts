import { PGlite } from '@electric-sql/pglite';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { createClient, joined, outside, type Client as Sendonce } from '@sendonce/client';
import { SENDONCE_CLIENT, SendonceModule } from '@sendonce/nestjs';
import createKnex from 'knex';
import { Client, Pool } from 'pg';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { createTestBed } from '../src/index.ts';

const bed = createTestBed({ topics: { a: {} } });
const serverUrl = (await bed.database()).url;
afterAll(bed.close);

function newBed() {
  const own = createTestBed({ topics: { a: {}, b: {} }, postgres: serverUrl });
  onTestFinished(own.close);
  return own;
}

test('a reset restores seeds and sequences, and fires no trigger', async () => {
  const pool = await bed.database();
  await pool.query(String.raw`
    CREATE SCHEMA "My Shop"; CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE log (t text); CREATE TABLE bare ();
    CREATE TABLE "My Shop"."It's" (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, gone int, t text, "user" jsonb, b bytea, tags text[],
      m mood, at timestamptz DEFAULT now(), f float8 DEFAULT 0.1::float8 + 0.2, twice int GENERATED ALWAYS AS (id * 2) STORED);
    ALTER TABLE "My Shop"."It's" DROP gone; ALTER TABLE "My Shop"."It's" ALTER id RESTART WITH 100;
    CREATE TABLE parts (id serial, parent int REFERENCES "My Shop"."It's") PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF parts DEFAULT;
    INSERT INTO "My Shop"."It's" (t, "user", b, tags, m) VALUES ('é''"\ %s; $1', '{"a": [1]}', '\x00ff', '{a,NULL,"b c"}', 'ok'), (NULL, NULL, NULL, NULL, NULL);
    INSERT INTO parts (parent) VALUES (100);
    CREATE FUNCTION note() RETURNS trigger AS $$ BEGIN INSERT INTO log VALUES (TG_OP); RETURN NULL; END $$ LANGUAGE plpgsql;
    CREATE TRIGGER note AFTER INSERT OR DELETE ON parts FOR EACH ROW EXECUTE FUNCTION note()`);
  const read = () =>
    Promise.all([`"My Shop"."It's"`, 'parts', 'log'].map(async (name) => (await pool.query(`TABLE ${name}`)).rows));
  const change = async () =>
    (
      await pool.query(
        `WITH i AS (INSERT INTO "My Shop"."It's" DEFAULT VALUES RETURNING id) INSERT INTO parts (parent) SELECT id FROM i RETURNING *`,
      )
    ).rows;
  const seeded = await read();
  for (let round = 0; round < 2; round++) {
    await bed.reset();
    expect(await read()).toEqual(seeded);
    expect(await change()).toEqual([{ id: 2, parent: 102 }]);
  }
});

test('a reset forgets keys and delayed events, but a restart within a test does not', async () => {
  const pool = await bed.database();
  const handle = vi.fn();
  for (const round of [1, 2]) {
    await bed.reset();
    for (const restart of [0, 1]) {
      const client = await bed.client({ postgres: pool });
      expect(await client.outbox?.stats()).toMatchObject({ delayed: restart });
      await client.consume({ groupId: 'g', topics: ['a'], handle });
      await client.publish({ topic: 'a', value: 'x', idempotencyKey: 'same' });
      await client.publish({ topic: 'a', value: 'later', at: new Date(Date.now() + 3_600_000) });
      await bed.idle();
      await client.close();
    }
    expect(handle).toHaveBeenCalledTimes(round);
  }
});

test('idle follows replies through topics that the services create, also without Postgres', async () => {
  const pool = await bed.database();
  await bed.reset();
  const [left, right] = [await bed.client({ postgres: pool }), await bed.client()];
  await left.ensureTopics({ ping: { partitions: 1 }, pong: { partitions: 1 } });
  const next = (topic: string, value: unknown) =>
    Number(value) < 20 ? [{ topic, value: `${Number(value) + 1}` }] : [];
  await left.consume({
    groupId: 'l',
    topics: ['ping'],
    handle: ({ value }, { publish }) => publish(next('pong', value)),
  });
  await right.consume({
    groupId: 'r',
    topics: ['pong'],
    dedup: false,
    handle: ({ value }) => right.publish(next('ping', value)),
  });
  await left.publish({ topic: 'ping', value: '0' });
  await bed.idle();
  expect(bed.kafka.records('ping').at(-1)?.value).toBe('20');
});

test('a wait for a lock or a second connection is an error, and a reset ends a transaction that was left open', async () => {
  const [locked, full] = [await bed.database(), await bed.database()];
  await locked.query('CREATE TABLE t (n int); INSERT INTO t VALUES (1)');
  await bed.reset();
  const held = await Promise.all([locked, ...Array<typeof full>(10).fill(full)].map((pool) => pool.connect()));
  await held[0]!.query('BEGIN; UPDATE t SET n = 2');
  await Promise.all([
    expect(locked.query('UPDATE t SET n = 3')).rejects.toThrow('lock timeout'),
    expect(full.query('SELECT 1')).rejects.toThrow('timeout exceeded when trying to connect'),
  ]);
  await bed.reset();
  expect((await locked.query('TABLE t')).rows).toEqual([{ n: 1 }]);
  // The connections are never released, which must not keep `close` from ending.
});

test("a role with only CREATEDB suffices, and the URL's own database is left alone", async () => {
  const development = await bed.database();
  const [username, password] = [`creator_${process.pid}`, crypto.randomUUID()];
  await development.query(
    `CREATE ROLE ${username} LOGIN CREATEDB PASSWORD '${password}'; CREATE TABLE t AS SELECT 7 n`,
  );
  const own = createTestBed({ postgres: Object.assign(new URL(development.url), { username, password }).href });
  const pool = await own.database();
  await pool.query(`
    CREATE TABLE t (n int PRIMARY KEY, other int); CREATE TABLE u (n int PRIMARY KEY REFERENCES t ON DELETE RESTRICT);
    ALTER TABLE t ADD FOREIGN KEY (other) REFERENCES u DEFERRABLE INITIALLY DEFERRED; INSERT INTO t VALUES (1, 1); INSERT INTO u VALUES (1);
    SET CONSTRAINTS ALL IMMEDIATE; CREATE RULE keep AS ON DELETE TO u DO INSTEAD NOTHING; CREATE MATERIALIZED VIEW m AS TABLE u;
    ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (n > 1)`);
  await own.reset();
  await pool.query('INSERT INTO t VALUES (2); INSERT INTO u VALUES (2); REFRESH MATERIALIZED VIEW m');
  await own.reset();
  expect((await pool.query('SELECT n FROM t UNION ALL TABLE u UNION ALL TABLE m')).rows).toEqual([{ n: 1 }, { n: 1 }]);
  await expect(own.client({ postgres: development })).rejects.toThrow('this test bed has not created');
  await own.close();
  await development.query(`DROP ROLE ${username}`);
  expect((await development.query('TABLE t')).rows).toEqual([{ n: 7 }]);
});

test('what a hook has begun before its timeout does not outlive the next reset or close', async () => {
  const own = createTestBed({ postgres: serverUrl });
  const refused = expect(own.client()).rejects.toThrow('has been reset or closed');
  const [, pool] = await Promise.all([own.reset(), own.database(), own.close(), refused]);
  await expect(new Client(pool.url).connect()).rejects.toThrow('does not exist');
  await expect(own.database()).rejects.toThrow('closed');
});

test('PGlite is reset, also after a failed transaction', async () => {
  const own = createTestBed({ postgres: PGlite });
  const db = await own.database();
  await db.exec('CREATE TABLE t (n serial); INSERT INTO t DEFAULT VALUES');
  await own.client({ postgres: db }).then((client) => client.close());
  await db.exec('INSERT INTO t DEFAULT VALUES');
  await expect(db.exec('BEGIN; SELECT 1 / 0')).rejects.toThrow();
  await own.reset();
  expect((await db.query('INSERT INTO t DEFAULT VALUES RETURNING n')).rows).toEqual([{ n: 2 }]);
  await own.close();
});

test('close names an ORM that is still connected', async () => {
  const own = createTestBed({ postgres: serverUrl });
  await new Client((await own.database()).url).on('error', () => {}).connect();
  await expect(own.close()).rejects.toThrow('Close your ORM before the test bed');
});

test("idle waits for a row that one service's handler puts into another's outbox", async () => {
  const own = newBed();
  const [left, right] = [await own.database(), await own.database()];
  const called = await own.client({ postgres: left });
  const caller = await own.client({ postgres: right });
  const handle = vi.fn();
  await called.consume({ groupId: 'called', topics: ['b'], handle });
  const request = async () => {
    await called.idle();
    await called.publish({ topic: 'b', value: 'reply' });
  };
  await caller.consume({ groupId: 'caller', topics: ['a'], handle: () => outside(request) });
  await caller.publish({ topic: 'a', value: 'x' });
  await own.idle();
  expect(handle).toHaveBeenCalledTimes(1);
});

test('a reset ends a stuck handler, a sleeping statement, lost connections, their queue, and session state', async () => {
  const own = newBed();
  const pool = await own.database();
  await pool.query('CREATE TABLE t (n int)');
  const sendonce = await own.client({ postgres: pool });
  const [entered, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let lateWrite: Promise<unknown> | undefined;
  await sendonce.consume({
    groupId: 'g',
    topics: ['a'],
    async handle(_, { client }) {
      await client.query('INSERT INTO t VALUES (1)');
      entered.resolve();
      lateWrite = resumed.promise.then(() => client.query('INSERT INTO t VALUES (2)'));
      await lateWrite;
    },
  });
  await sendonce.publish({ topic: 'a', value: 'x' });
  await entered.promise;
  const [lost, begun] = [await pool.connect(), await pool.connect()];
  await lost.query('SELECT pg_advisory_lock(1)');
  await begun.query('BEGIN');
  await pool.query("SET search_path = 'nowhere'; SELECT pg_advisory_lock(2)");
  const sleepers = Promise.allSettled(
    Array.from({ length: 12 }, () => pool.query('INSERT INTO public.t SELECT 3 FROM pg_sleep(600)')),
  );

  await own.reset();
  resumed.resolve();
  await expect(lateWrite).rejects.toThrow();
  await expect(begun.query('INSERT INTO t VALUES (4); COMMIT')).rejects.toThrow();
  expect(new Set((await sleepers).map(({ status }) => status))).toEqual(new Set(['rejected']));
  lost.release();
  expect((await pool.query('TABLE t')).rows).toEqual([]);
  expect((await pool.query('SELECT pg_advisory_xact_lock(1), pg_advisory_xact_lock(2)')).rowCount).toBe(1);
  await vi.waitFor(() => expect(pool.idleCount).toBe(pool.totalCount), { timeout: 30_000 });
  await own.idle();
});

test("a reset spares a connection that the suite took before it, and an ORM's idle ones", async () => {
  const own = newBed();
  const pool = await own.database();
  const [listener, other] = [await pool.connect(), new Client(pool.url)];
  await Promise.all([listener.query('LISTEN news'), other.connect()]);
  await own.reset();
  await own.reset();
  const heard = new Promise((resolve) => listener.once('notification', resolve));
  await other.query("NOTIFY news, 'hello'").finally(() => other.end());
  expect(await heard).toMatchObject({ payload: 'hello' });
});

test('a service that migrates at each start finds none of what it created in the last test', async () => {
  const own = newBed();
  const pool = await own.database();
  for (const _ of [1, 2]) {
    await own.reset();
    const sendonce = await own.client({ postgres: pool, schema: 'public' });
    await pool.query(`
      CREATE EXTENSION IF NOT EXISTS citext; CREATE TYPE mood AS ENUM ('ok'); CREATE TYPE pair AS (a int); CREATE DOMAIN age int;
      CREATE TABLE t (id serial, m mood, c citext); CREATE VIEW v AS TABLE t; CREATE SEQUENCE s; CREATE FUNCTION f() RETURNS int AS 'SELECT 1' LANGUAGE sql`);
    await sendonce.publish({ topic: 'a', value: 'x' });
    await own.idle();
    expect(own.kafka.records('a')).toHaveLength(1);
  }
});

test("sendonce's tables may be part of the migrations", async () => {
  const own = newBed();
  const pool = await own.database();
  const migrating = new Pool({ connectionString: pool.url });
  await (await createClient({ kafka: false, postgres: migrating })).close();
  await migrating.end();
  const handle = vi.fn();
  for (const round of [1, 2]) {
    await own.reset();
    const sendonce = await own.client({ postgres: pool, migrate: false });
    await sendonce.consume({ groupId: 'g', topics: ['a'], handle });
    await sendonce.publish({ topic: 'a', value: 'x', idempotencyKey: 'same' });
    await own.idle();
    expect(handle).toHaveBeenCalledTimes(round);
  }
});

test('a reset says why it cannot restore a table that a test has dropped', async () => {
  const own = newBed();
  const pool = await own.database();
  await pool.query('CREATE TABLE t AS SELECT 1 n');
  await own.reset();
  await pool.query('DROP TABLE t');
  await expect(own.reset()).rejects.toThrow(/cannot restore.*"public.t" does not exist/);
});

test('idle and reset know the client of a NestJS application, and one with kafka: false', async () => {
  const own = newBed();
  const postgres = await own.database();
  const handle = vi.fn();
  for (const round of [1, 2]) {
    class App {}
    const useFactory = async () => ({ client: await createClient({ kafka: own.kafka, postgres }) });
    Module({ imports: [SendonceModule.forRootAsync({ useFactory })] })(App);
    const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false });
    const clients = [app.get<Sendonce>(SENDONCE_CLIENT), await createClient({ kafka: false, postgres })] as const;
    await clients[0].consume({ groupId: 'g', topics: ['a'], handle });
    await clients[1].publish({ topic: 'a', value: 'x', idempotencyKey: 'same' });
    await own.idle();
    expect(handle).toHaveBeenCalledTimes(round);
    await own.reset();
    expect(clients.map((each) => each.health().state)).toEqual(['closed', 'closed']);
    await app.close();
  }
});

describe('idle after a mistake', () => {
  /** Handles one event. Returns what `idle` has thrown. */
  async function errorOf(
    handlerFor: (pool: Pool & { url: string }) => (context: { client: Pick<Pool, 'query'> }) => unknown,
    options = {},
  ) {
    const own = newBed();
    const pool = await own.database();
    await pool.query('CREATE TABLE t AS SELECT 1 n');
    const sendonce = await own.client({ postgres: pool, ...options });
    const handle = handlerFor(pool);
    await sendonce.consume({ groupId: 'g', topics: ['a'], handle: (_, context) => handle(context) });
    await sendonce.publish({ topic: 'a', value: 'x' });
    return own.idle({ timeoutMs: 600_000 }).catch((error) => error);
  }

  test.each([false, true])("names a handler's write on the pool, with its line (reruns: %s)", async (rerunHandlers) => {
    const error = await errorOf((pool) => () => pool.query('UPDATE t SET n = n + 1'), { rerunHandlers });
    expect(error.code).toBe('MISTAKE_FOUND');
    expect(error.message).toMatch(
      /UPDATE t on another connection, at .*test-bed.ci.test.ts:\d+.*joined\(\).*outside\(\)/,
    );
  });

  test('does not wait for a handler whose write waits for its own lock', async () => {
    const error = await errorOf((pool) => async ({ client }) => {
      await client.query('UPDATE t SET n = 2');
      await pool.query('UPDATE t SET n = 3');
    });
    expect(error).toMatchObject({ code: 'MISTAKE_FOUND', message: expect.stringContaining('UPDATE t') });
  });

  test('names a write on a pool of the same url, and gives the error that followed as the cause', async () => {
    const error = await errorOf(({ url }) => async () => {
      const other = new Pool({ connectionString: url });
      await other.query('DELETE FROM t').catch(() => other.end());
      throw new Error('broken');
    });
    expect(error).toMatchObject({ message: expect.stringContaining('DELETE FROM t'), cause: { message: 'broken' } });
  });

  test('names a write that comes after its handler has returned', async () => {
    const own = newBed();
    const sendonce = await own.client({ postgres: await own.database() });
    const later = Promise.withResolvers<void>();
    let write: Promise<unknown> | undefined;
    await sendonce.consume({
      groupId: 'g',
      topics: ['a'],
      handle(_, { client }) {
        write = later.promise.then(() => client.query('CREATE TABLE t ()'));
      },
    });
    await sendonce.publish({ topic: 'a', value: 'x' });
    await own.idle();
    later.resolve();
    await expect(write).rejects.toThrow();
    await expect(own.idle()).rejects.toThrow(/had returned.*at .*test-bed.ci.test.ts:\d+/);
  });

  test('still reports what rerunHandlers finds', async () => {
    const own = newBed();
    const sendonce = await own.client({ postgres: await own.database(), rerunHandlers: true });
    let runs = 0;
    const handle = () => (runs++ === 0 ? sendonce.publish({ topic: 'b', value: 'once' }) : undefined);
    await sendonce.consume({ groupId: 'g', topics: ['a'], handle });
    await sendonce.publish({ topic: 'a', value: 'x' });
    await expect(own.idle()).rejects.toMatchObject({ code: 'UNSAFE_HANDLER' });
  });

  test('is not the case for a transaction that was begun in outside(), or for another database', async () => {
    const audit = await newBed().database();
    const error = await errorOf(({ url }) => async () => {
      const knex = joined(createKnex({ client: 'pg', connection: url }));
      const transaction = await outside(() => knex.transaction());
      await transaction('t').insert({ n: 2 });
      await transaction.commit();
      await knex.destroy();
      await audit.query('CREATE TABLE log ()');
    });
    expect(error).toBeUndefined();
  });

  test("names a handler's write on PGlite", async () => {
    const own = createTestBed({ topics: { a: {} }, postgres: PGlite });
    onTestFinished(own.close);
    const db = await own.database();
    await db.exec('CREATE TABLE t (n int)');
    const sendonce = await own.client({ postgres: db });
    await sendonce.consume({ groupId: 'g', topics: ['a'], handle: () => db.query('INSERT INTO t VALUES (1)') });
    await sendonce.publish({ topic: 'a', value: 'x' });
    await expect(own.idle()).rejects.toMatchObject({ code: 'MISTAKE_FOUND' });
    await own.reset();
    expect((await db.query('TABLE t')).rows).toEqual([]);
  });
});
