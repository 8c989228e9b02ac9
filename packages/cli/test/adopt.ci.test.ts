/** Meets each refusal of a moved or copied database, and follows its remedy. */
import { randomUUID } from 'node:crypto';
import { createClient } from '@sendonce/client';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Pool } from 'pg';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { runScript } from './advice/manual.testkit.ts';
import { createDatabase, logger, sendonce } from './command.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.close());

const newDatabase = (server = postgres) => createDatabase(server, `adopt_${randomUUID().slice(0, 8)}`);
const order = (value: string, delayMs?: number) => ({ topic: 'orders', value, idempotencyKey: value, delayMs });
const dayMs = 86_400_000;

async function newCluster() {
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {}, refunds: {} } });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  return { kafka, brokers: address.brokers.join() };
}
type Kafka = Awaited<ReturnType<typeof newCluster>>;

async function start({ kafka }: Kafka, url: string, groupId = 'billing', from?: 'latest') {
  const pool = new Pool({ connectionString: url }).on('error', () => {});
  onTestFinished(() => pool.end());
  await pool.query('CREATE TABLE IF NOT EXISTS invoices (position serial, id text)');
  const outbox = { keepSentMs: dayMs };
  const client = await createClient({ kafka, postgres: pool, logger, outbox, relay: { leaseMs: 1_000 } });
  onTestFinished(() => client.close());
  try {
    const consumer = await client.consume({
      ...{ groupId, topics: ['orders'], from, commitIntervalMs: 10 },
      handle: ({ value }, { client: sql }) => sql.query('INSERT INTO invoices (id) VALUES ($1)', [String(value)]),
    });
    await consumer.ready();
  } catch (error) {
    await client.close();
    throw error;
  }
  return {
    client,
    pool,
    async invoicesAfter(...events: ReturnType<typeof order>[]) {
      await client.publish(events);
      await client.idle();
      return (await pool.query('SELECT id FROM invoices ORDER BY position')).rows.map(({ id }) => id);
    },
  };
}

/** Returns a stopped service that has invoiced one order, and has scheduled a reminder. */
async function production(server = postgres) {
  const [cluster, { url }] = [await newCluster(), await newDatabase(server)];
  const service = await start(cluster, url);
  await service.invoicesAfter(order('a'), order('reminder', dayMs));
  await service.client.close();
  return { cluster, url, pool: service.pool };
}

const adopt = ({ brokers }: Kafka, url: string, flags = '') =>
  sendonce(`adopt ${flags}`.trim(), { KAFKA_BROKERS: brokers, DATABASE_URL: url });
const dump = (from: string, to: string) => runScript(`pg_dump "${from}" | psql -q "${to}"`, {});

test('staging is refused on a dump, and after the recipe has none of production’s events', async () => {
  const { cluster, url } = await production();
  const staging = await newDatabase();
  const [copy, remedy] = listings.copyToStaging().split('\n') as [string, string];
  const variables = { PRODUCTION_URL: url, STAGING_URL: staging.url, KAFKA_BROKERS: cluster.brokers };
  await runScript(copy, variables);
  const refusal = { code: 'OUTBOX_COPIED', message: expect.stringContaining('"sendonce adopt --copy"') };
  await expect(start(cluster, staging.url, 'staging', 'latest')).rejects.toMatchObject(refusal);
  const preview = JSON.parse((await adopt(cluster, staging.url, '--json')).out);
  expect(preview).toMatchObject({
    state: 'preview',
    differences: [{ kind: 'outbox-copied' }, { kind: 'keys-copied' }],
  });
  await expect(start(cluster, staging.url, 'staging', 'latest')).rejects.toMatchObject(refusal);

  await runScript(remedy, variables);
  const original = await start(cluster, url);
  await expect(start(cluster, staging.url)).rejects.toMatchObject({ code: 'STORE_MISMATCH' });
  const separate = await start(cluster, staging.url, 'staging', 'latest');
  expect((await separate.pool.query('SELECT FROM sendonce.sendonce_outbox_v5_sent WHERE id > 0')).rowCount).toBe(0);
  expect([await separate.client.cancel('reminder'), await original.client.cancel('reminder')]).toEqual([false, true]);
  expect(await original.invoicesAfter(order('b'))).toEqual(['a', 'b']);
});

test('a restored dump keeps its events after --moved, and its lost effects are made again', async () => {
  const { cluster, url } = await production();
  const restored = await newDatabase();
  await dump(url, restored.url);
  const later = await start(cluster, url);
  await later.invoicesAfter(order('b'));
  await later.client.close();
  await expect(start(cluster, restored.url)).rejects.toThrow('"sendonce adopt --moved"');

  expect(await adopt(cluster, restored.url, '--moved')).toMatchObject({ code: 0 });
  expect((await adopt(cluster, restored.url, '--moved --group billing')).out).toBe('Nothing differs.\n');
  const service = await start(cluster, restored.url);
  expect(await service.invoicesAfter(order('a'), order('c'))).toEqual(['a', 'b', 'c']);
  expect(await service.client.cancel('reminder')).toBe(true);
});

test('a point-in-time restore needs no step, and its lost effects are made again', async () => {
  const server = await startPostgres({ settings: { wal_keep_size: '256MB' } });
  onTestFinished(() => server.close());
  const { cluster, url, pool } = await production(server);
  const backup = server.backUp();
  const before = await start(cluster, url);
  await before.invoicesAfter(order('b'));
  await pool.query("SELECT pg_create_restore_point('before_the_bug')");
  await before.invoicesAfter(order('c'));
  await before.client.close();
  await backup.restoreTo('before_the_bug');

  expect((await pool.query('SELECT id FROM invoices')).rows).toEqual([{ id: 'a' }, { id: 'b' }]);
  expect((await adopt(cluster, url, '--group billing')).out).toBe('Nothing differs.\n');
  const service = await start(cluster, url);
  expect(await service.invoicesAfter(order('d'))).toEqual(['a', 'b', 'c', 'd']);
  expect(await service.client.cancel('reminder')).toBe(true);
});

test('--moved --group gives a group new tables, and repeats no effect', async () => {
  const { cluster, url, pool } = await production();
  await pool.query('DROP SCHEMA sendonce CASCADE');
  expect(await adopt(cluster, url, '--moved --group billing')).toMatchObject({
    code: 1,
    err: expect.stringContaining('sendonce migrate'),
  });
  await sendonce('migrate', { DATABASE_URL: url });
  expect((await adopt(cluster, url, '--group billing')).out).toContain('Group "billing" has read orders with other');
  expect(await adopt(cluster, url, '--moved --group billing')).toMatchObject({ code: 0 });
  expect((await adopt(cluster, url, '--group billing')).out).toBe('Nothing differs.\n');
  expect(await (await start(cluster, url)).invoicesAfter(order('b'))).toEqual(['a', 'b']);
});

test('of a group that two databases share, --topic adopts only this service’s commits', async () => {
  const { cluster, url, pool } = await production();
  const other = await createClient({ kafka: cluster.kafka, postgres: (await newDatabase()).pool, logger });
  onTestFinished(() => other.close());
  await other.consume({ groupId: 'billing', topics: ['refunds'], handle() {} });
  await other.publish({ topic: 'refunds', value: 'r' });
  await other.idle();
  await other.close();
  await pool.query('DROP SCHEMA sendonce CASCADE');
  await sendonce('migrate', { DATABASE_URL: url });

  const flags = '--moved --group billing';
  expect(await adopt(cluster, url, flags)).toMatchObject({ code: 1, err: expect.stringContaining('in --topic') });
  expect(await adopt(cluster, url, `${flags} --topic orders`)).toMatchObject({ code: 0 });
  expect((await adopt(cluster, url, '--group billing')).out).toContain('has read refunds with other');
});

test('--moved gives the outbox to another cluster, but not while the service runs', async () => {
  const { cluster, url, pool } = await production();
  const other = await newCluster();
  // The cluster in memory stands for a remote one, which gets no exemption.
  await pool.query('UPDATE sendonce.sendonce_outbox_v6_home SET is_local = false');
  const running = await start(cluster, url);
  await running.invoicesAfter(order('b'));
  const isRunning = { code: 1, err: expect.stringContaining('A relay is running') };
  for (const flag of ['--moved', '--copy']) expect(await adopt(other, url, flag)).toMatchObject(isRunning);
  await running.client.close();
  await expect(start(other, url)).rejects.toMatchObject({ code: 'CLUSTER_MISMATCH' });

  expect(await adopt(other, url, '--moved')).toMatchObject({ code: 0 });
  const moved = await start(other, url);
  expect(await moved.invoicesAfter(order('c'))).toEqual(['a', 'b', 'c']);
  expect([other.kafka.records('orders').length, await moved.client.cancel('reminder')]).toEqual([1, true]);
});

test('a group with members is not taken, and --copy deletes nothing from an original without --force', async () => {
  const { cluster, url } = await production();
  expect(await adopt(cluster, url, '--copy')).toMatchObject({ code: 1, err: expect.stringContaining('--force') });
  const running = await start(cluster, url);
  const stranger = await newDatabase();
  await sendonce('migrate', { DATABASE_URL: stranger.url });
  expect(await adopt(cluster, stranger.url, '--moved --group billing')).toMatchObject({
    code: 1,
    err: expect.stringContaining('has members'),
  });
  expect(await running.client.outbox!.stats()).toMatchObject({ delayed: 1 });
  await running.client.close();
  expect(await adopt(cluster, url, '--copy --force')).toMatchObject({ code: 0 });
  expect(await running.client.outbox!.stats()).toMatchObject({ delayed: 0 });
});
