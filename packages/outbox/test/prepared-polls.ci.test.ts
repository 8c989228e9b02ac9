import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import type pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import type { StoredRow } from '../src/model/rows.ts';
import { plansOf, singlePool, startPolling } from './polls.testkit.ts';
import { begin, eventually, numbers, openPool, setUp } from './setup.testkit.ts';

let service: PostgresService;
let admin: pg.Pool;

beforeAll(async () => {
  service = await startPostgres({ settings: { autovacuum: 'off' } });
  admin = openPool(service.url);
});

afterAll(async () => {
  await admin.end();
  await service.close();
});

/** An outbox with the rows 1 to 3, and a connection that has prepared its poll. */
async function setUpPolls(config: pg.PoolConfig = {}) {
  const setup = await setUp(admin);
  await setup.fill('a', 3, 'n');
  const pool = singlePool(service.url, config);
  const polling = await startPolling(pool, setup.table);
  await polling.poll();
  return { ...polling, ...setup, pool };
}

it('a relay’s polls are planned once, and not each time', async () => {
  const pool = singlePool(service.url);
  const { relay, commit, sent } = await setUp(pool);
  await relay({ pollIntervalMs: 10 });
  await commit({ topic: 'a', value: '1' });
  await eventually(async () => expect((await plansOf(pool)).some(({ kept }) => kept > 20)).toBe(true));
  expect([sent, (await plansOf(pool)).filter(({ made }) => made > 0)]).toEqual([['1'], []]);
});

describe('a prepared poll', () => {
  it('obeys each request’s cursor, limits and exceptions', async () => {
    const { poll, read, pool } = await setUpPolls();
    const [first, second] = (await read())!.rows;
    expect(await poll({ afterId: first!.id })).toEqual(['2', '3']);
    expect(await poll({ maxRows: 2 })).toEqual(['1', '2']);
    expect(await poll({ maxBytes: 1 })).toEqual(['1']);
    expect(await poll({ maxRows: 0, maxBytes: 0 })).toEqual([]);
    expect(await poll({ exceptRows: [second!] })).toEqual(['1', '3']);
    expect(await poll({ exceptRows: [first!, { ...second!, stamp: '-1' }] })).toEqual(['2', '3']);
    expect(await poll({ exceptTopics: ['a'] })).toEqual([]);
    expect(await plansOf(pool)).toEqual([
      { kept: 6, made: 0 },
      { kept: 2, made: 0 },
    ]);
  });

  it('sees a new revision, and the loss of the lease', async () => {
    const { read, table } = await setUpPolls();
    await admin.query(`UPDATE ${table}_lease SET revision = 77`);
    expect(await read()).toMatchObject({ revision: '77' });
    await admin.query(`UPDATE ${table}_lease SET holder = 'other'`);
    expect(await read()).toBeNull();
  });

  it.each([
    ['DISCARD ALL', 1],
    ['DEALLOCATE ALL', 1],
    ["DO $$ BEGIN EXECUTE 'DEALLOCATE ALL'; END $$", 0],
  ])('succeeds after %s', async (reset, prepared) => {
    const { poll, pool } = await setUpPolls();
    await pool.query(reset);
    for (let polls = 0; polls < 3; polls++) expect(await poll()).toEqual(numbers(3));
    expect(await plansOf(pool)).toHaveLength(prepared);
  });

  it.each(['ADD COLUMN tenant text', 'ALTER topic TYPE varchar(249)', 'ALTER topic TYPE text COLLATE "POSIX"'])(
    'succeeds after the migration %s, and stays prepared',
    async (change) => {
      const { poll, pool, table } = await setUpPolls();
      await admin.query(`ALTER TABLE ${table} ${change}`);
      for (let polls = 0; polls < 3; polls++) expect(await poll()).toEqual(numbers(3));
      expect(await plansOf(pool)).toHaveLength(1);
    },
  );

  it('reads a recreated table, and not the renamed one', async () => {
    const { poll, lease, outbox, fill, table } = await setUpPolls();
    await admin.query(`CREATE SCHEMA ${table}_old; ALTER TABLE ${table} SET SCHEMA ${table}_old;
      DROP TABLE ${table}_lease, ${table}_versions; DROP FUNCTION ${table}_assign_id, ${table}_release CASCADE`);
    await outbox.ensureSchema();
    await lease();
    await fill('a', 1, 'n');
    expect(await poll()).toEqual(['1']);
  });

  it('names a dropped table, and leaves no failed transaction in the pool', async () => {
    const { poll, pool, table } = await setUpPolls();
    await admin.query(`DROP TABLE ${table}`);
    await expect(poll()).rejects.toMatchObject({ code: 'OUTBOX_NOT_MIGRATED' });
    expect((await pool.query('SELECT 1 AS n')).rows).toEqual([{ n: 1 }]);
  });

  it('works with the manual’s privileges, and names one that is revoked', async () => {
    const { table, fill } = await setUp(admin);
    await fill('a', 3, 'n');
    await admin.query(`CREATE ROLE ${table} LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON ${table} TO ${table};
      GRANT SELECT, INSERT, UPDATE ON ${table}_lease TO ${table}`);
    const pool = singlePool(Object.assign(new URL(service.url), { username: table }).href);
    const { poll } = await startPolling(pool, table);
    expect([await poll(), await plansOf(pool)]).toEqual([numbers(3), [{ kept: 1, made: 0 }]]);
    await admin.query(`REVOKE SELECT ON ${table} FROM ${table}`);
    await expect(poll()).rejects.toMatchObject({ code: 'OUTBOX_DATABASE', retriable: false, cause: { code: '42501' } });
  });

  it('ignores the session’s search_path and isolation level, and leaves every setting as it was', async () => {
    await admin.query(`CREATE SCHEMA team;
      CREATE FUNCTION team.encode(bytea, text) RETURNS text LANGUAGE sql AS $$ SELECT 'wrong' $$`);
    const config = {
      options: '-c search_path=team,pg_catalog -c default_transaction_isolation=serializable -c statement_timeout=77s',
    };
    const { poll, pool, table } = await setUpPolls(config);
    // While this transaction is open, a serializable poll would leave predicate locks behind.
    await (await begin(admin, 'BEGIN ISOLATION LEVEL SERIALIZABLE')).query('SELECT');
    expect(await poll()).toEqual(numbers(3));
    const locks = `SELECT FROM pg_locks WHERE mode = 'SIReadLock' AND relation::regclass::text LIKE '${table}%'`;
    expect((await admin.query(locks)).rowCount).toBe(0);
    const settings = 'SELECT name, setting FROM pg_settings';
    expect((await pool.query(settings)).rows).toEqual((await singlePool(service.url, config).query(settings)).rows);
    expect(await plansOf(pool)).toEqual([{ kept: 2, made: 0 }]);
  });

  /** Resolves when a session has waited this long for a lock on the table. */
  const untilWaiting = (table: string, interval: string) =>
    eventually(async () => {
      const waiting = `SELECT FROM pg_locks WHERE relation = '${table}'::regclass AND waitstart < now() - $1::interval`;
      expect((await admin.query(waiting, [interval])).rowCount).toBe(1);
    });

  it.each(['', '_lease'])('waits for a lock on outbox%s beyond the session’s statement_timeout', async (suffix) => {
    const { poll, table } = await setUpPolls({ statement_timeout: 500 });
    const locker = await begin(admin, `BEGIN; LOCK ${table}${suffix}`);
    const polling = poll();
    await untilWaiting(table + suffix, '600 ms');
    await locker.query(`INSERT INTO ${table} (topic, value) VALUES ('a', '4'); COMMIT`);
    expect(await polling).toEqual(numbers(4));
  });

  it.each([
    ['', '_lease'],
    ['_lease', ''],
  ])('does not deadlock with a transaction that locks outbox%s and then outbox%s', async (first, second) => {
    const { poll, table } = await setUpPolls();
    const locker = await begin(admin, `BEGIN; LOCK ${table}${first}`);
    const polling = poll();
    await untilWaiting(table + first, '100 ms');
    await locker.query(`LOCK ${table}${second} NOWAIT; COMMIT`);
    expect(await polling).toEqual(numbers(3));
  });

  it('is cancelled by the server at its own timeout', async () => {
    const { poll, pool, table } = await setUpPolls();
    await admin.query(`CREATE ROLE ${table}; GRANT SELECT ON ${table}, ${table}_lease TO ${table};
      ALTER TABLE ${table} ENABLE ROW LEVEL SECURITY; CREATE POLICY slow ON ${table} USING (pg_sleep(60) IS NOT NULL)`);
    await pool.query(`SET ROLE ${table}`);
    await expect(poll()).rejects.toMatchObject({ code: 'OUTBOX_DATABASE', retriable: true, cause: { code: '57014' } });
  });

  it('returns no row behind one that has just failed, and is used again once that is gone', async () => {
    const { poll, pool, fill, table } = await setUpPolls();
    await fill('a', 2, "'1'");
    await admin.query(`UPDATE ${table} SET failed_at = now() WHERE id = 1`);
    expect([await poll(), await poll()]).toEqual([
      ['2', '3'],
      ['2', '3'],
    ]);
    expect(await plansOf(pool)).toEqual([{ kept: 2, made: 0 }]);
    await admin.query(`DELETE FROM ${table} WHERE id = 1`);
    for (let polls = 0; polls < 2; polls++) expect(await poll()).toEqual(['2', '3', '1', '2']);
    expect(await plansOf(pool)).toEqual([{ kept: 3, made: 0 }]);
  });

  it.each([
    ['a new table', ''],
    ['an empty, analysed table', 'VACUUM ANALYZE $table'],
    ['an empty table with an index on topic', 'CREATE INDEX ON $table (topic); VACUUM ANALYZE $table'],
  ])('that was planned for %s reads few pages of a backlog', async (_, preparation) => {
    const { table } = await setUp(admin);
    for (const sql of preparation.replaceAll('$table', table).split(';')) await admin.query(sql);
    const pool = singlePool(service.url);
    const { poll, read } = await startPolling(pool, table);
    await poll();
    await poll({ exceptRows: [{ id: 0, stamp: '0' } as StoredRow] });
    await admin.query(`INSERT INTO ${table} (id, topic, key, value)
      SELECT n, 'a', n::text::bytea, n::text::bytea FROM generate_series(1, 30000) n`);
    await pool.query(`LOAD 'auto_explain'; SET auto_explain.log_min_duration = 0; SET auto_explain.log_analyze = on;
      SET auto_explain.log_buffers = on; SET auto_explain.log_format = json; SET auto_explain.log_level = notice`);
    const plans: string[] = [];
    const client = await pool.connect();
    client.on('notice', ({ message = '' }) => message.includes('AS packed') && plans.push(message));
    client.release();
    const pagesRead = (): number[] =>
      plans.splice(0).map((text) => {
        const { Plan } = JSON.parse(text.slice(text.indexOf('{')));
        return Plan['Shared Hit Blocks'] + Plan['Shared Read Blocks'];
      });

    const { rows } = (await read({ afterId: 15_000 }))!;
    expect(await poll({ afterId: 15_000, exceptRows: rows })).toEqual(numbers(15_200).slice(-100));
    expect(plans[1]).toContain('hashed SubPlan');
    expect(Math.max(...pagesRead())).toBeLessThan(25);

    await admin.query(`UPDATE ${table} SET failed_at = now() WHERE id = 30000`);
    expect(await poll()).toEqual(numbers(100));
    // Each of the rows now looks for a failed row of its key, in one page.
    expect(Math.max(...pagesRead())).toBeLessThan(125);
  });
});

it.each(['transaction', 'statement'] as const)(
  'behind PgBouncer in %s mode, a relay publishes without a warning, and prepares nothing',
  async (mode) => {
    const pool = singlePool(await service.startPgBouncer(mode));
    const { fill, relay, sent, backlog } = await setUp(pool);
    const warn = vi.fn();
    await relay({ logger: { info() {}, warn }, maxBufferedRows: 8 });
    await fill('a', 100, "'k'");
    await backlog(0);
    expect([sent, warn.mock.calls, await plansOf(pool)]).toEqual([numbers(100), [], []]);
  },
);
