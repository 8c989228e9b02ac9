/** What the SQL with which a transaction begins and ends does in Postgres. The other tests of this folder know it only by name. */
import { PGlite } from '@electric-sql/pglite';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { runDeferredOnBothPaths } from '../model/setting-statements.ts';
import { type Row, type Statement, scriptOf } from '../model/statement.ts';
import { keepLocksUntilEnd, releaseSessionLocks } from '../session/advisory-locks.ts';
import { closeGuard } from '../session/commit-guard.ts';
import type { Connection } from '../session/connection.ts';
import type { IsolationLevel } from '../session/transaction-control.ts';
import { Beginning } from './beginning.ts';
import { selectLocks } from './suspension.ts';
import { WatchedSettings } from './watched-settings.ts';

const db = new PGlite();
beforeAll(() =>
  db.exec(`CREATE ROLE service; CREATE TABLE keys (id int PRIMARY KEY); CREATE TABLE invoices (id int);
    CREATE SCHEMA tenant; CREATE SCHEMA shared; CREATE TABLE shared.audit (id int);
    CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (NEW.id); RETURN NULL; END';
    CREATE CONSTRAINT TRIGGER audit AFTER INSERT ON invoices INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION audit()`),
);
afterEach(() => db.exec('ROLLBACK; RESET ROLE'));
afterAll(() => db.close());

const send = async (...statements: Statement[]) =>
  (await db.exec(scriptOf(statements))).map(({ rows }) => rows as Row[]);
const column = async (sql: string) => (await db.query<unknown[]>(sql, [], { rowMode: 'array' })).rows.flat();

describe.each([null, 'repeatable read', 'serializable'] as const)('a transaction at the level %s', (isolationLevel) => {
  async function begin(isRemote = true): Promise<Beginning> {
    const connection = {
      send: async (statements: readonly Statement[]) => ({ results: await send(...statements), error: null }),
      sendWithNext: () => false,
    } as unknown as Connection<unknown>;
    const database = { isRemote };
    const timeouts = { timeoutMs: 1, waitMs: 1, leaseMs: 3_600_000 };
    const beginning = new Beginning(connection, { database, isolationLevel, timeouts });
    if (!isRemote) WatchedSettings.of(database).add('work_mem');
    await beginning.begin(null, undefined);
    return beginning;
  }

  it('knows its role and level, although Postgres has other defaults', async () => {
    await db.exec('SET ROLE service');
    const beginning = await begin();
    const level: IsolationLevel = isolationLevel ?? 'read committed';
    expect([beginning.role, beginning.keepsSnapshot]).toEqual(['service', isolationLevel !== null]);
    expect(await column('SHOW transaction_isolation')).toEqual([level]);
  });

  it('D3: has an idle timeout, which does not stay on the connection', async () => {
    const timeout = () => column('SHOW idle_in_transaction_session_timeout');
    const beginning = await begin();
    expect([await timeout(), beginning.role]).toEqual([['1h'], 'none']);
    await beginning.beforeOwn();
    await send(closeGuard, { sql: 'COMMIT' });
    expect(await timeout()).toEqual(['0']);
  });

  it('has no idle timeout in PGlite, and reads its level, backend and watched settings', async () => {
    const { keepsSnapshot, processId, firstValues } = await begin(false);
    const row =
      "SELECT current_setting('idle_in_transaction_session_timeout'), pg_backend_pid(), current_setting('work_mem')";
    expect([keepsSnapshot, '0', processId, firstValues.get('work_mem')]).toEqual([
      isolationLevel !== null,
      ...(await column(row)),
    ]);
  });
});

it('the application’s advisory locks outlast their release until the transaction ends, in their own modes', async () => {
  const locks = () =>
    column(
      "SELECT concat_ws(' ', classid, objid, objsubid, mode) FROM pg_locks WHERE locktype = 'advisory' ORDER BY 1",
    );
  await db.exec('BEGIN; SELECT pg_advisory_lock(-4294967297), pg_advisory_lock(1, -2), pg_advisory_lock_shared(3)');
  const held = await locks();
  await send(keepLocksUntilEnd, releaseSessionLocks);
  expect([held.length, await locks()]).toEqual([3, held]);
  await db.exec('COMMIT');
  expect(await locks()).toEqual([]);
});

it.each([
  ['TABLE invoices', false],
  ['INSERT INTO invoices VALUES (1)', true],
  ['SELECT FROM invoices FOR SHARE', true],
  ['LOCK invoices', true],
])('D3: after the claim and %j, the check before a call finds a write or a lock: %s', async (sql, isFound) => {
  await db.exec(`BEGIN; INSERT INTO keys VALUES (1); ${sql}`);
  expect((await send(selectLocks(['keys'], 'tables')))[0]!.length > 0).toBe(isFound);
});

it('that check finds an advisory lock only if it is asked to', async () => {
  await db.exec('BEGIN; SELECT pg_advisory_xact_lock(1)');
  expect(
    (await send(selectLocks(['keys'], 'tables'), selectLocks(['keys'], 'all'))).map(({ length }) => length),
  ).toEqual([0, 1]);
});

it.each([
  ['', 'shared'],
  ['CREATE TABLE tenant.audit (id int)', 'tenant'],
])('O3: after %j, a deferred trigger runs at once and once, and writes to the schema %s', async (sql, schema) => {
  await db.exec(
    `BEGIN; ${sql}; INSERT INTO invoices VALUES (1); SET LOCAL search_path = tenant; SET LOCAL sendonce.further_path = shared`,
  );
  await send(runDeferredOnBothPaths);
  expect(await column(`TABLE ${schema}.audit`)).toEqual([1]);
  await db.exec('COMMIT');
  expect(await column('SELECT $$tenant$$ = ANY (current_schemas(false))')).toEqual([false]);
  await db.exec('TRUNCATE shared.audit; DROP TABLE IF EXISTS tenant.audit');
});

it('D3: a deferred trigger’s own error is not hidden by the second search path', async () => {
  // A second run of the trigger would succeed.
  await db.exec(`BEGIN; CREATE SEQUENCE runs; CREATE TABLE tenant.audit (id int CHECK (nextval('runs') > 1));
    INSERT INTO invoices VALUES (1); SET LOCAL search_path = tenant; SET LOCAL sendonce.further_path = shared`);
  await expect(send(runDeferredOnBothPaths)).rejects.toMatchObject({ code: '23514' });
});
