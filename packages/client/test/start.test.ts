import type { Pool } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { start, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();

/** Current tables, and an open transaction with the locks that `pg_dump` or a report takes. */
async function installed() {
  const { pool } = await newDatabase();
  await (await start(pool)).sendonce.close();
  const beginReading = async () => {
    const reader = await pool.connect();
    onTestFinished(() => reader.release(true));
    const { rows } = await reader.query(
      "SELECT oid::regclass::text FROM pg_class WHERE relnamespace = 'sendonce'::regnamespace AND relkind IN ('r', 'v')",
    );
    await reader.query(`BEGIN; LOCK ${rows.map(({ oid }) => oid)} IN ACCESS SHARE MODE`);
    return reader;
  };
  return { pool, beginReading };
}

async function expectToBill(pool: Pool) {
  const { sendonce } = await start(pool);
  await sendonce.consume({
    groupId: 'billing',
    topics: ['orders'],
    handle: ({ value }, { client }) => client.query('INSERT INTO invoices VALUES ($1)', [String(value)]),
  });
  await sendonce.publish({ topic: 'orders', value: 'a' });
  await sendonce.idle();
  expect((await pool.query('TABLE invoices')).rows).toEqual([{ id: 'a' }]);
  await sendonce.close();
}

describe('a start', () => {
  it('on current tables runs no DDL, and waits neither for readers nor for a migration that they block', async () => {
    const { pool, beginReading } = await installed();
    await pool.query(`CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE '%', tg_tag; END $$;
      CREATE EVENT TRIGGER refuse ON ddl_command_start EXECUTE FUNCTION refuse()`);
    const reader = await beginReading();
    // What an instance of release 6189278 holds while it waits for the reader.
    await reader.query('SELECT pg_advisory_xact_lock(7310582441)');
    await expectToBill(pool);
  });

  it('on older tables migrates them beside a reader such as pg_dump, and waits for a lock that it needs', async () => {
    const { pool, beginReading } = await installed();
    const versions = 'sendonce.sendonce_dedup_versions';
    const latest = async () => (await pool.query(`SELECT max(version) FROM ${versions}`)).rows[0].max;
    const before = await latest();
    await pool.query(`DELETE FROM ${versions} WHERE version > 4`);
    await beginReading();
    const locker = await pool.connect();
    await locker.query(`BEGIN; LOCK ${versions} IN SHARE MODE`);
    const billing = expectToBill(pool);
    const blocked = 'SELECT pid FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))';
    await vi.waitUntil(async () => (await locker.query(blocked)).rows.length === 1, { timeout: 15_000 });
    await locker.query('COMMIT').finally(() => locker.release());
    await billing;
    expect(await latest()).toBe(before);
  });
});
