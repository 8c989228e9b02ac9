import { PGlite } from '@electric-sql/pglite';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import type pg from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createOutbox, outboxSchemaSql } from '../src/index.ts';
import { eventually, newTable, numbers, openPool, setUp } from './setup.testkit.ts';

let service: PostgresService;
let pool: pg.Pool;

beforeAll(async () => {
  service = await startPostgres();
  pool = openPool(service.url);
});

afterAll(async () => {
  await pool.end();
  await service.close();
});

const record = (value: string) => ({ topic: 'a', key: 'k', value });

/** The definitions and owners of a schema's objects. */
async function objectsOf(schema: string): Promise<string[]> {
  const { rows } = await pool.query(
    `SELECT concat_ws(' ', relname, relkind, relowner, pg_get_indexdef(oid)) AS text FROM pg_class WHERE relnamespace = $1::regnamespace
    UNION ALL SELECT concat_ws(' ', pg_get_functiondef(oid), proowner, proacl) FROM pg_proc WHERE pronamespace = $1::regnamespace
    UNION ALL SELECT concat_ws(' ', pg_get_triggerdef(t.oid), tgenabled) FROM pg_trigger t JOIN pg_class c ON c.oid = tgrelid
      WHERE relnamespace = $1::regnamespace ORDER BY 1`,
    [schema],
  );
  return rows.map(({ text }) => text);
}

/** An outbox in a new schema, and a pool of the role that owns both. */
async function setUpOwned() {
  const schema = newTable();
  await pool.query(`CREATE ROLE ${schema}; CREATE SCHEMA AUTHORIZATION ${schema}`);
  const owner = openPool(service.url, { options: `-c role=${schema}` });
  onTestFinished(() => owner.end());
  const table = `${schema}.outbox`;
  const change = (sql: string) => pool.query(`SET LOCAL search_path = ${schema}; ${sql}`);
  return { ...(await setUp(owner, {}, { table })), schema, table, change };
}

it('creates the schema of its table, also while other tables are created in it', async () => {
  const schema = newTable();
  const outboxes = numbers(8).map((n) => createOutbox({ pool, table: `${schema}.Outbox${+n % 4}` }));
  await Promise.all(outboxes.map((outbox) => outbox.ensureSchema()));
  for (const outbox of outboxes) expect((await outbox.stats()).backlog).toBe(0);
});

it('says what to do if its role may not create the schema', async () => {
  const role = newTable();
  await pool.query(`CREATE ROLE ${role}`);
  const restricted = openPool(service.url, { options: `-c role=${role}` });
  onTestFinished(() => restricted.end());
  const outbox = createOutbox({ pool: restricted, table: `${role}.outbox` });
  await expect(outbox.ensureSchema()).rejects.toMatchObject({
    code: 'OUTBOX_NOT_MIGRATED',
    message: expect.stringContaining(`CREATE SCHEMA "${role}" AUTHORIZATION ${role}`),
  });
  await pool.query(`CREATE SCHEMA "${role}" AUTHORIZATION ${role}`);
  await outbox.ensureSchema();
});

it('creates and repairs a schema of its own on PGlite', async () => {
  const db = await PGlite.create();
  onTestFinished(() => db.close());
  const { outbox, relay, sent } = await setUp(pool, {}, { pool: undefined, db, table: 'sendonce.outbox' });
  await db.transaction((tx) => outbox.add(tx, record('1')));
  await db.exec('DROP SEQUENCE sendonce.outbox_commit_seq');
  await outbox.ensureSchema();
  await db.transaction((tx) => outbox.add(tx, record('2')));
  await (await relay()).flush();
  expect(sent).toEqual(['1', '2']);
  expect((await db.query("SELECT FROM pg_class WHERE relnamespace = 'public'::regnamespace")).rows).toEqual([]);
});

it.each([
  'DROP SEQUENCE outbox_commit_seq',
  'ALTER SEQUENCE outbox_commit_seq RESTART',
  'DROP TABLE outbox_lease',
  'DROP TABLE outbox_lease, outbox_versions',
  'DROP INDEX outbox_failed',
  'DROP TABLE outbox_v3_clients',
  'DROP TABLE outbox_v4_delayed',
  'DROP TABLE outbox_v6_home',
  'DROP TABLE outbox_v7_producer',
  'DROP FUNCTION outbox_assign_id, outbox_release CASCADE',
  'DROP TRIGGER outbox_assign_id ON outbox; DROP TRIGGER outbox_release ON outbox',
  'ALTER TABLE outbox DISABLE TRIGGER USER',
])('repairs %s, and keeps the order of waiting rows', async (damage) => {
  const { outbox, schema, table, change, commit, relay, sent } = await setUpOwned();
  const before = await objectsOf(schema);
  await commit(record('1'), record('2'));
  await change(damage);
  const committed = await commit(record('3')).then(
    () => ['3'],
    () => [],
  );
  await Promise.all(numbers(3).map(() => createOutbox({ pool, table }).ensureSchema()));
  expect(await objectsOf(schema)).toEqual(before);
  await outbox.ensureSchema();
  await commit(record('4'));
  await (await relay()).flush();
  expect(sent).toEqual(['1', '2', ...committed, '4']);
});

it('is inspected without a change', async () => {
  const table = `${newTable()}.outbox`;
  const outbox = createOutbox({ pool, table });
  expect(await outbox.inspectSchema()).toMatchObject({
    version: 0,
    missing: expect.arrayContaining([`table ${table}`]),
  });
  await outbox.ensureSchema();
  expect(await outbox.inspectSchema()).toEqual({ version: 7, requiredVersion: 1, latestVersion: 7, missing: [] });
  await pool.query(`DROP SEQUENCE ${table}_commit_seq`);
  expect(await outbox.inspectSchema()).toMatchObject({ version: 7, missing: [`sequence ${table}_commit_seq`] });
});

it('lets a running relay continue after a repair', async () => {
  const { outbox, change, commit, relay, sent } = await setUpOwned();
  await commit(record('1'), record('2'));
  const running = await relay();
  await running.flush();
  await change('DROP SEQUENCE outbox_commit_seq');
  await eventually(() => expect(running.health().reason).toMatch(/outbox_commit_seq.*ensureSchema/));
  await outbox.ensureSchema();
  await commit(record('3'), record('4'), record('5'));
  await running.flush();
  expect(sent).toEqual(numbers(5));
});

it.each([
  ['DROP TABLE outbox', /Missing: table \w+\.outbox;/],
  ['ALTER TABLE outbox RENAME TO other', /Missing: table \w+\.outbox;/],
  ['ALTER TABLE outbox DROP COLUMN headers', /Missing: columns of \w+\.outbox, .*headers/],
  ['ALTER TABLE outbox_lease DROP COLUMN revision', /Missing: columns of \w+\.outbox_lease, .*revision/],
  ['ALTER TABLE outbox ALTER id DROP IDENTITY', /Missing: the identity of column/],
])('names what is missing after %s, and its advice works', async (damage, expected) => {
  const { outbox, change } = await setUpOwned();
  await change(damage);
  const message = expect.stringMatching(expected);
  await expect(outbox.ensureSchema()).rejects.toMatchObject({ code: 'OUTBOX_NOT_MIGRATED', message });
  await change('DROP TABLE IF EXISTS other, outbox, outbox_lease, outbox_versions');
  await outbox.ensureSchema();
});

it('ensureSchema, with a role that may not repair the outbox, ignores missing optional objects and names a missing required one', async () => {
  const { schema, table, change } = await setUpOwned();
  const role = newTable();
  await change(
    `CREATE ROLE ${role}; GRANT ALL ON SCHEMA ${schema} TO ${role}; GRANT SELECT ON outbox_versions TO ${role}`,
  );
  const limited = openPool(service.url, { options: `-c role=${role}` });
  onTestFinished(() => limited.end());
  const outbox = createOutbox({ pool: limited, table });
  await change('DROP INDEX outbox_failed; ALTER TABLE outbox ENABLE TRIGGER ALL');
  await outbox.ensureSchema();
  await change('DROP SEQUENCE outbox_commit_seq');
  await expect(outbox.ensureSchema()).rejects.toThrow(`Missing: sequence ${table}_commit_seq.`);
  await pool.query(outboxSchemaSql(table));
  await outbox.ensureSchema();
});
