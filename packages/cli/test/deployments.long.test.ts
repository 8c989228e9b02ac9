/** Runs the command under conditions that a deployment has and a developer's machine lacks. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { createClient } from '@sendonce/client';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import type { Pool } from 'pg';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createDatabase, logger, sendonce } from './command.testkit.ts';
import { startCommand, writeConfig } from './config.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.close());

const pollOptions = { timeout: 30_000 };
let databases = 0;
const newDatabase = () => createDatabase(postgres, `deployment_${++databases}`);

async function lockWaits(pool: Pool): Promise<number | null> {
  const sql = "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";
  return (await pool.query(sql)).rowCount;
}

test.each(['read committed', 'serializable'])('two runs of migrate --grant succeed at once under %s', async (level) => {
  const { url, pool } = await newDatabase();
  const name = new URL(url).pathname.slice(1);
  await sendonce('migrate', { DATABASE_URL: url });
  const gate = await pool.connect();
  onTestFinished(() => gate.release(true));
  // The trigger stops a run after its first GRANT, before that commits.
  await gate.query(`CREATE ROLE ${name}; ALTER DATABASE ${name} SET default_transaction_isolation = '${level}';
    CREATE FUNCTION gate() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); END';
    CREATE EVENT TRIGGER gate ON ddl_command_end WHEN TAG IN ('GRANT') EXECUTE FUNCTION gate(); SELECT pg_advisory_lock(1)`);
  const runs = [];
  for (const count of [1, 2]) {
    runs.push(sendonce(`migrate --grant ${name}`, { DATABASE_URL: url }));
    await expect.poll(() => lockWaits(pool), pollOptions).toBe(count);
  }
  await gate.query('SELECT pg_advisory_unlock(1)');
  const granted = { code: 0, out: expect.stringContaining('has the privileges that a service needs') };
  expect(await Promise.all(runs)).toMatchObject([granted, granted]);
});

test('migrate --grant takes the lock under which another run installs the tables of idempotency keys', async () => {
  const { url, pool } = await newDatabase();
  await pool.query(`CREATE TABLE held (tag text, id oid);
    CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
      INSERT INTO public.held SELECT tg_tag, objid FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid(); END $$;
    CREATE EVENT TRIGGER note ON ddl_command_end EXECUTE FUNCTION note()`);
  expect(await sendonce('migrate --grant pg_monitor', { DATABASE_URL: url })).toMatchObject({ code: 0 });
  const locksOf = async (tag: string) => (await pool.query('SELECT DISTINCT id FROM held WHERE tag = $1', [tag])).rows;
  // The outbox has no view.
  const [ofInstallation] = await locksOf('CREATE VIEW');
  expect(await locksOf('GRANT')).toEqual([ofInstallation]);
});

test('outbox verify reads the kept events for longer than the service’s statement_timeout', async () => {
  const { url, pool } = await newDatabase();
  const kafka = createMemoryCluster({ topics: { orders: {} } });
  await using address = await kafka.listen();
  await using client = await createClient({ kafka, postgres: pool, logger, outbox: { keepSentMs: 3_600_000 } });
  await client.publish({ topic: 'orders', value: 'placed', idempotencyKey: 'order-1' });
  await client.idle();
  await client.close();
  // The policy stands for a table that takes ten minutes to scan.
  const role = new URL(url).pathname.slice(1);
  await pool.query(`CREATE ROLE ${role} LOGIN; ALTER ROLE ${role} SET statement_timeout = '1min';
    CREATE FUNCTION long_scan() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
      IF current_setting('statement_timeout')::interval BETWEEN '1ms' AND '10min' THEN RAISE query_canceled; END IF; RETURN true; END $$;
    ALTER TABLE sendonce.sendonce_outbox_v5_sent ENABLE ROW LEVEL SECURITY;
    CREATE POLICY long_scan ON sendonce.sendonce_outbox_v5_sent USING (long_scan())`);
  await sendonce(`migrate --grant ${role}`, { DATABASE_URL: url });
  const DATABASE_URL = Object.assign(new URL(url), { username: role }).href;
  const { code, out, err } = await sendonce('outbox verify', { DATABASE_URL, KAFKA_BROKERS: address.brokers.join() });
  expect({ code, out }, err).toEqual({ code: 0, out: expect.stringContaining('Kafka lacks 0 of the 1 event') });
});

test('a report names the database that the pool of --config takes from the PG* variables', async () => {
  const { url } = await newDatabase();
  await sendonce('migrate', { DATABASE_URL: url });
  await using address = await createMemoryCluster().listen();
  const { hostname: PGHOST, port: PGPORT, pathname } = new URL(url);
  const database = pathname.slice(1);
  for (const [options, PGDATABASE] of [
    ['', database],
    [`{ database: '${database}' }`, 'postgres'],
  ] as const) {
    const file = writeConfig('pool.mjs', `import pg from 'pg'; export default { postgres: new pg.Pool(${options}) };`);
    const environment = { PGHOST, PGPORT, PGDATABASE, PGUSER: 'postgres', KAFKA_BROKERS: address.brokers.join() };
    const { out } = await startCommand(['status', '--json', '--config', file], environment).ended;
    expect(JSON.parse(out).outboxes).toMatchObject([{ database: `${PGHOST}:${PGPORT}/${database}` }]);
  }
});

test('doctor reports that no Redis Sentinel is reachable, instead of retrying for ever', async () => {
  await using sentinel = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  await once(sentinel, 'listening');
  const sentinels = JSON.stringify([{ host: '127.0.0.1', port: (sentinel.address() as AddressInfo).port }]);
  const file = writeConfig(
    'sentinel.mjs',
    `import { Redis } from 'ioredis'; export default { redis: new Redis({ sentinels: ${sentinels}, name: 'keys', lazyConnect: true }) };`,
  );
  expect(await startCommand(['doctor', '--config', file]).ended).toMatchObject({
    code: 1,
    out: expect.stringMatching(/^failed +redis.connection +All sentinels are unreachable/m),
  });
});

test.each(['--schema billing', '--outbox-table public.events --keys-table public.keys', '--outbox-only'])(
  'migrate --check %s advises the command that makes it pass',
  async (flags) => {
    const environment = { DATABASE_URL: (await newDatabase()).url };
    const check = () => sendonce(`migrate --check ${flags}`, environment);
    expect((await check()).out).toContain(`Run "sendonce migrate ${flags}" as`);
    await sendonce(`migrate ${flags}`, environment);
    expect(await check()).toMatchObject({ code: 0 });
  },
);

test.each(['retry', 'discard --force'])('outbox %s refuses a second --topic', async (command) => {
  const environment = { DATABASE_URL: (await newDatabase()).url };
  await sendonce('migrate', environment);
  const single = await sendonce(`outbox ${command} --topic b`, environment);
  expect(single.err).toBe('');
  expect(await sendonce(`outbox ${command} --topic a --topic b`, environment)).toMatchObject({
    code: 2,
    out: '',
    err: expect.stringContaining('This command takes one --topic.'),
  });
});
