import { PGlite } from '@electric-sql/pglite';
import { Client } from 'pg';
import { afterAll, expect, test, vi } from 'vitest';
import { createTestBed } from '../src/index.ts';

const bed = createTestBed({ topics: { a: {} }, postgres: process.env.TEST_DATABASE_URL });
afterAll(() => bed.close(), 60_000);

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
}, 60_000);

test('a reset forgets keys and delayed events, but a restart within a test does not', async () => {
  const pool = await bed.database();
  const handle = vi.fn();
  for (const round of [1, 2]) {
    await bed.reset();
    for (const restart of [0, 1]) {
      const client = await bed.client({ postgres: pool, rerunHandlers: false });
      expect(await client.outbox?.stats()).toMatchObject({ delayed: restart });
      await client.consume({ groupId: 'g', topics: ['a'], handle });
      await client.publish({ topic: 'a', value: 'x', idempotencyKey: 'same' });
      await client.publish({ topic: 'a', value: 'later', at: new Date(Date.now() + 3_600_000) });
      await bed.idle();
      await client.close();
    }
    expect(handle).toHaveBeenCalledTimes(round);
  }
}, 60_000);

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
}, 60_000);

test("idle rejects with a handler's error", async () => {
  const pool = await bed.database();
  await bed.reset();
  const [one, other] = [await bed.client({ postgres: pool }), await bed.client()];
  await one.consume({ groupId: 'g', topics: ['a'], handle: () => Promise.reject(new Error('broken')) });
  await other.publish({ topic: 'a', value: 'x' });
  await expect(bed.idle()).rejects.toThrow('broken');
}, 60_000);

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
}, 60_000);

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
}, 60_000);

test('what a hook has begun before its timeout does not outlive the next reset or close', async () => {
  const own = createTestBed({ postgres: (await bed.database()).url });
  const refused = expect(own.client()).rejects.toThrow('has been reset or closed');
  const [, pool] = await Promise.all([own.reset(), own.database(), own.close(), refused]);
  await expect(new Client(pool.url).connect()).rejects.toThrow('does not exist');
  await expect(own.database()).rejects.toThrow('closed');
}, 60_000);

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
}, 90_000);

test('missing programs are an error that names the alternatives', async () => {
  const own = createTestBed({ postgres: { programs: import.meta.dirname } });
  await expect(own.database()).rejects.toThrow(/are not in .*URL.*PGlite/);
});

test('close names an ORM that is still connected', async () => {
  const own = createTestBed({ postgres: process.env.TEST_DATABASE_URL });
  await new Client((await own.database()).url).on('error', () => {}).connect();
  await expect(own.close()).rejects.toThrow('Close your ORM before the test bed');
}, 60_000);
