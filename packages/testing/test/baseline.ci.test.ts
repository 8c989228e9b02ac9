/** Every test of a file starts from the same database, whatever its migrations and its environment are. */
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { createTestBed } from '../src/index.ts';

const server = createTestBed();
const admin = await server.database();
afterAll(server.close);
// A superuser would be exempt from privileges and row security.
await admin.query("CREATE ROLE owner LOGIN CREATEDB PASSWORD 'owner'");
const postgres = Object.assign(new URL(admin.url), { username: 'owner', password: 'owner' }).href;

async function migrated(migration: string) {
  const bed = createTestBed({ postgres });
  onTestFinished(bed.close);
  const pool = await bed.database();
  await pool.query(migration);
  await bed.reset();
  return { bed, pool };
}

const constraints = `SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 't'::regclass ORDER BY 1`;

test.each([
  {
    name: 'a foreign key to a table that a test gives a partition',
    migration: 'CREATE TABLE e (n int PRIMARY KEY) PARTITION BY RANGE (n); CREATE TABLE t (n int REFERENCES e)',
    change: 'CREATE TABLE part PARTITION OF e DEFAULT; INSERT INTO e VALUES (1); INSERT INTO t VALUES (1)',
    reads: [constraints, 'TABLE t'],
  },
  {
    name: 'a table whose owner may only append',
    migration: `CREATE TABLE e (n int PRIMARY KEY); CREATE TABLE t (n int REFERENCES e); INSERT INTO e VALUES (1); INSERT INTO t VALUES (1);
      REVOKE UPDATE, DELETE, TRUNCATE ON t FROM current_user`,
    change: 'INSERT INTO t VALUES (1)',
    reads: ['TABLE t', "SELECT relacl FROM pg_class WHERE relname = 't'"],
  },
  {
    name: 'seed rows that break NOT VALID constraints',
    migration: `CREATE TABLE e (n int PRIMARY KEY); CREATE TABLE t AS SELECT 0 n;
      ALTER TABLE t ADD CHECK (n > 0) NOT VALID, ADD FOREIGN KEY (n) REFERENCES e NOT VALID`,
    change: 'DELETE FROM t',
    reads: [constraints, 'TABLE t'],
  },
  {
    name: 'a materialized view of a table whose policy needs a setting',
    migration: `CREATE TABLE t AS SELECT 'a' tenant; CREATE MATERIALIZED VIEW m AS TABLE t;
      ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (tenant = current_setting('app.tenant'))`,
    change: "SET LOCAL app.tenant = 'b'; REFRESH MATERIALIZED VIEW m",
    reads: ['TABLE m'],
  },
  {
    name: 'a materialized view without data',
    migration: 'CREATE MATERIALIZED VIEW m AS SELECT 1 WITH NO DATA',
    change: 'REFRESH MATERIALIZED VIEW m',
    reads: ['SELECT ispopulated FROM pg_matviews'],
  },
  {
    name: "the session, without the settings of pg_dump's header",
    migration: "SELECT set_config('search_path', '', false); CREATE TABLE public.t (n int)",
    change: 'INSERT INTO t VALUES (1)',
    reads: ['TABLE t'],
  },
])('a reset restores $name', async ({ migration, change, reads }) => {
  const { bed, pool } = await migrated(migration);
  const read = async () => [await pool.query(reads.join(';'))].flat().map(({ rows }) => rows);
  const before = await read();
  for (const _ of [1, 2]) {
    await pool.query(change);
    await bed.reset();
    expect(await read()).toEqual(before);
  }
});

test('a reset that cannot insert a seed row again does not blame only the tests', async () => {
  const { bed } = await migrated(`CREATE DOMAIN amount int; CREATE TABLE t AS SELECT 0::amount n;
    ALTER DOMAIN amount ADD CONSTRAINT positive CHECK (VALUE > 0) NOT VALID`);
  await expect(bed.reset()).rejects.toThrow(/"positive".*inserts the seed rows again/);
});

test("the throwaway server ignores the environment's settings for another server", async () => {
  vi.stubEnv('PGSSLMODE', 'require').stubEnv('PGOPTIONS', '-c search_path=elsewhere');
  onTestFinished(() => void vi.unstubAllEnvs());
  const bed = createTestBed();
  onTestFinished(bed.close);
  const pool = await bed.database();
  expect((await pool.query('SELECT current_schema')).rows).toEqual([{ current_schema: 'public' }]);
});

test('the refusal of a foreign pool names what postgres accepts', async () => {
  const { bed } = await migrated('SELECT');
  await expect(bed.client({ postgres: admin })).rejects.toThrow('the result of database(), or a pool on its url.');
});
