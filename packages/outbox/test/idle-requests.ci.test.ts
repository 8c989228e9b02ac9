/** The requests that an idle relay repeats are prepared, and still notice everything that their scripts would. */
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import type pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createOutbox } from '../src/index.ts';
import { singlePool, startPolling } from './polls.testkit.ts';
import { begin, eventually, openPool, quiet, setUp } from './setup.testkit.ts';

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

/** How often the session has run its prepared statements that contain `text`. */
async function preparedRuns(pool: pg.Pool, text: string): Promise<number> {
  const sql =
    'SELECT coalesce(sum(generic_plans), 0)::int AS runs FROM pg_prepared_statements WHERE strpos(statement, $1) > 0';
  return (await pool.query(sql, [text])).rows[0].runs;
}

const noneDue = { rows: 0, hasMore: false, isDenied: false, isNoneDue: true };

/** An outbox with one plain row and one that is due in an hour, and a session of a role of its own that has polled and counted once. */
async function setUpIdle(url: string | null = null) {
  const setup = await setUp(admin);
  const { table: name } = setup;
  await setup.commit({ topic: 'a', value: 'plain' });
  await setup.commit({ topic: 'a', value: 'late', delayMs: 3_600_000 } as never);
  await admin.query(`CREATE ROLE ${name} LOGIN; GRANT ALL ON ${name}, ${name}_lease, ${name}_v4_delayed TO ${name}`);
  const pool = singlePool(url ?? Object.assign(new URL(service.url), { username: name }).href);
  const { table, read } = await startPolling(pool, name);
  const poll = async () => (await read({}, { maxRows: 10, maxBytes: 1_000 }))!;
  const count = () => table.stats('health');
  await poll();
  await count();
  const closed = vi.fn();
  pool.on('remove', closed);
  return { ...setup, delayed: `${name}_v4_delayed`, pool, poll, count, closed };
}

it('a poll that looks for due events is prepared, and so are the statistics', async () => {
  const { pool, poll, count } = await setUpIdle();
  for (let round = 0; round < 3; round++) {
    expect(await poll()).toMatchObject({ rows: [{ topic: 'a' }], moved: noneDue, isPrepared: true });
    expect(await count()).toEqual({
      backlog: 1,
      oldestAgeMs: expect.any(Number),
      delayed: 1,
      failedRows: 0,
      failed: [],
    });
  }
  expect([await preparedRuns(pool, 'due_at <='), await preparedRuns(pool, 'AS backlog')]).toEqual([3, 3]);
});

it('an empty poll draws at most 130 bytes from Postgres', async () => {
  let bytes = 0;
  await using proxy = await startTcpProxy(service.url, {
    onLink: ({ server }) => void server.on('data', ({ length }) => (bytes += length)),
  });
  const { read } = await startPolling(singlePool(proxy.url), (await setUp(admin)).table);
  const sizes = [];
  for (let round = 0; round < 10; round++) {
    bytes = 0;
    await read();
    sizes.push(bytes);
  }
  // A statement's first run also gets its columns, and twice a second a poll asks whether the server accepts writes.
  expect(Math.min(...sizes)).toBeLessThanOrEqual(130);
});

describe.each(['directly', 'behind PgBouncer'])('%s', (way) => {
  const start = async () => setUpIdle(way === 'directly' ? null : await service.startPgBouncer('transaction'));

  it('a poll that finds a due event asks for the next at once, which moves it', async () => {
    const { poll, delayed } = await start();
    await admin.query(`UPDATE ${delayed} SET due_at = now()`);
    expect((await poll()).moved).toMatchObject({ rows: 0, hasMore: true });
    expect((await poll()).moved).toMatchObject({ rows: 1, hasMore: false });
    expect((await poll()).rows).toHaveLength(2);
    expect(await poll()).toMatchObject({ moved: noneDue, isPrepared: way === 'directly' });
  });

  it('a lock on the delayed events closes no connection, and stops neither polls nor statistics', async () => {
    const { poll, count, delayed, closed } = await start();
    const locker = await begin(admin, `BEGIN; LOCK ${delayed}`);
    for (let round = 0; round < 2; round++) {
      expect(await poll()).toMatchObject({ rows: [{ topic: 'a' }], isPrepared: false });
      expect(await count()).toMatchObject({ backlog: 1, delayed: null });
    }
    await locker.query('COMMIT');
    await poll();
    expect(await poll()).toMatchObject({ moved: noneDue, isPrepared: way === 'directly' });
    expect(await count()).toMatchObject({ delayed: 1 });
    expect(closed).not.toHaveBeenCalled();
  });

  it('nor does dropping their table', async () => {
    const { poll, count, delayed, closed } = await start();
    await admin.query(`DROP TABLE ${delayed}`);
    for (let round = 0; round < 2; round++) {
      expect(await poll()).toMatchObject({ rows: [{ topic: 'a' }], moved: { isNoneDue: false } });
      expect(await count()).toMatchObject({ backlog: 1, delayed: 0 });
    }
    expect(closed).not.toHaveBeenCalled();
  });

  it('the statistics name a row that has just failed', async () => {
    const { count, table } = await start();
    await admin.query(`UPDATE ${table} SET failed_at = now(), error_code = 'TOO_LARGE'`);
    expect(await count()).toMatchObject({ failedRows: 1, failed: [{ topic: 'a', code: 'TOO_LARGE' }] });
  });
});

it.each(['SELECT', 'DELETE'])(
  'a poll notices that %s on the delayed events is revoked, before any is due',
  async (privilege) => {
    const { poll, delayed, table, closed } = await setUpIdle();
    await admin.query(`ANALYZE ${delayed}; REVOKE ${privilege} ON ${delayed} FROM ${table}`);
    await poll();
    expect(await poll()).toMatchObject({ rows: [{ topic: 'a' }], moved: { isDenied: true } });
    expect(closed).not.toHaveBeenCalled();
  },
);

it('the statistics estimate a number of delayed events that has outgrown their count', async () => {
  const { count, delayed } = await setUpIdle();
  await admin.query(`INSERT INTO ${delayed} (digest, due_at, topic, headers)
    SELECT sha256(n::text::bytea), now() + interval '1 day', 'a', '[]' FROM generate_series(1, 12000) n; ANALYZE ${delayed}`);
  expect((await count()).delayed).toBeGreaterThanOrEqual(12_001);
});

describe('a relay on standby', () => {
  async function startStandby() {
    const { table, producer } = await setUp(admin);
    await startPolling(admin, table);
    await admin.query(`CREATE ROLE ${table} LOGIN; GRANT ALL ON ${table}, ${table}_lease TO ${table}`);
    const pool = singlePool(Object.assign(new URL(service.url), { username: table }).href);
    const standby = createOutbox({ pool, table }).startRelay({ producer: await producer(), logger: quiet });
    onTestFinished(() => standby.close({ timeoutMs: 1_000 }));
    await eventually(async () => expect(await preparedRuns(pool, 'SELECT holder')).toBeGreaterThan(0));
    expect(standby.health()).toMatchObject({ state: 'standby', canPublish: true });
    return { table, standby };
  }

  it.each(['expires_at = now()', "holder = NULL, expires_at = '-infinity'", null])(
    'only reads the lease, and takes it when it is free: %s',
    async (change) => {
      const { table, standby } = await startStandby();
      await admin.query(change === null ? `TRUNCATE ${table}_lease` : `UPDATE ${table}_lease SET ${change}`);
      await eventually(() => expect(standby.health().state).toBe('active'));
    },
  );

  it.each([
    ['REVOKE UPDATE ON $table_lease FROM $table', 'permission denied'],
    [
      'CREATE POLICY reads ON $table_lease FOR SELECT USING (true); ALTER TABLE $table_lease ENABLE ROW LEVEL SECURITY',
      'row-level security',
    ],
    [
      `ALTER ROLE $table SET default_transaction_read_only = on; COMMIT; SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '$table'`,
      'read-only',
    ],
  ])('says that it could not take over after %s', async (sql, cause) => {
    const { table, standby } = await startStandby();
    await admin.query(sql.replaceAll('$table', table));
    await eventually(() =>
      expect(standby.health()).toMatchObject({ canPublish: false, reason: expect.stringContaining(cause) }),
    );
  });
});
