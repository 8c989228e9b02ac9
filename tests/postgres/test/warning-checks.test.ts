/** A check that can only warn must not fail the application's work, whichever privilege the role lacks. */

import { outside } from '@sendonce/client';
import { expect, it, onTestFinished, vi } from 'vitest';
import { billing, idsIn, order, start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { inUtc, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { libraries } from './lent-settings.testkit.ts';

const newDatabase = inUtc(useDatabases());

async function startWithout(privilege) {
  const { name, url, pool, connect } = await newDatabase();
  await pool.query(`CREATE ROLE ${name} LOGIN; GRANT ALL ON DATABASE ${name} TO ${name}; GRANT ALL ON invoices TO ${name};
    REVOKE ALL ON ${privilege} FROM PUBLIC`);
  const connectionString = Object.assign(new URL(url), { username: name }).href;
  const postgres = connect({ connectionString });
  return { name, pool, postgres, connectionString, ...(await start({ postgres, relay: false })) };
}

it.each([
  ['FUNCTION pg_show_all_settings()', []],
  ['pg_settings', []],
  ['pg_replication_slots', []],
  ['FUNCTION pg_stat_get_wal_senders()', []],
  ['FUNCTION pg_postmaster_start_time()', ['SENDONCE_JOINED_POOL_DIFFERS']],
])('a joined handler commits without the privilege for %s', async (privilege, expected) => {
  const { name, pool, connectionString, sendonce, kafka, warnings } = await startWithout(privilege);
  await pool.query(`ALTER ROLE ${name} SET lock_timeout = '1min'`);
  const { send } = libraries.Knex({ url: `${connectionString}?application_name=knex` });
  async function handle() {
    await send("INSERT INTO invoices VALUES ('a')");
    await send(`SET LOCAL ROLE ${name}; SET work_mem = '5MB'`);
  }
  await sendonce.consume({ ...billing, handle });
  await (await start({ kafka })).sendonce.publish(order('a'));
  await sendonce.idle();
  expect([await idsIn(pool, 'invoices'), warnings()]).toEqual([['a'], expected]);
});

it.each(['pg_locks', 'FUNCTION pg_lock_status()', 'FUNCTION pg_blocking_pids(int)'])(
  'a transaction that waits for a second connection commits without the privilege for %s',
  async (privilege) => {
    const { pool, postgres, sendonce, warnings } = await startWithout(privilege);
    const holder = await pool.connect();
    await holder.query('SELECT pg_advisory_lock(1)');
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    onTestFinished(() => vi.useRealTimers());
    await sendonce.transaction(async ({ client }) => {
      await client.query("INSERT INTO invoices VALUES ('a')");
      const other = await outside(() => postgres.connect());
      const waiting = other.query('SELECT pg_advisory_xact_lock(1)');
      await vi.advanceTimersByTimeAsync(5_000);
      const checks = "SELECT FROM pg_stat_activity WHERE pid = $1 AND query ~ 'pg_locks' AND state ~ 'idle'";
      await vi.waitUntil(async () => (await pool.query(checks, [client.processID])).rowCount, 20_000);
      holder.release(true);
      await waiting.finally(() => other.release());
    });
    expect([await idsIn(pool, 'invoices'), warnings()]).toEqual([['a'], []]);
  },
);
