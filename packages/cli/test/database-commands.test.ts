import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { createOutbox } from '@sendonce/outbox';
import { createProducer } from '@sendonce/producer-core';
import { type PostgresService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createDatabase, doctor, logger, sendonce } from './command.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres({ settings: { fsync: 'on' } });
});
afterAll(() => postgres?.close());

const pollOptions = { timeout: 30_000 };

test('a failed outbox row is diagnosed and released without SQL', async () => {
  const { url, pool } = await createDatabase(postgres, 'shop');
  const environment = { DATABASE_URL: url };
  expect(await sendonce('outbox status', environment)).toMatchObject({
    code: 1,
    err: expect.stringContaining('missing'),
  });
  await pool.query('CREATE SCHEMA sendonce');
  const outbox = createOutbox({ pool, table: 'sendonce.sendonce_outbox' });
  await outbox.ensureSchema();
  const key = 'Müller\u001b[2J\u009b\n';
  const client = await pool.connect();
  await client.query('BEGIN');
  await outbox.add(
    client,
    ['x'.repeat(5_000), 'second', 'third'].map((value) => ({ topic: 'orders', key, value })),
  );
  await outbox.add(client, { topic: 'orders', key, value: 'delayed', delayMs: 3_600_000 });
  await client.query('COMMIT').finally(() => client.release());
  const cluster = createMemoryCluster({ topics: { orders: { maxMessageBytes: 1_000 } } });
  await using producer = await createProducer({ transport: cluster.transport(), logger });
  await using _relay = outbox.startRelay({ producer, logger });
  const status = async () => JSON.parse((await sendonce('outbox status --json', environment)).out);
  await expect.poll(status, pollOptions).toMatchObject({ backlog: 3, failed: [{ id: '1', key, heldBackRows: 2 }] });

  expect((await doctor('', environment)).statuses['postgres.failed-rows']).toBe('failed');
  const { out } = await sendonce('outbox status', environment);
  expect(out).toMatch(/^sendonce.sendonce_outbox: 3 rows waiting, the oldest for \d+s; 1 failed/);
  expect(out).toContain('Delayed events: 1.');
  expect(out).toMatch(/^1 +orders +Müller\\u\{1b\}\[2J\\u\{9b\}\\u\{a\} +2 .*TOO_LARGE/m);
  expect((await sendonce('outbox status --json', environment)).out).not.toContain('\u009b');

  expect(await sendonce('outbox retry --topic invoices', environment)).toMatchObject({ code: 1 });
  expect(await sendonce('outbox retry --json', environment)).toMatchObject({ code: 0, out: '{"retried":1}\n' });
  await expect.poll(status, pollOptions).toMatchObject({ failedRows: 1 });
  expect(await sendonce('outbox discard 2', environment)).toMatchObject({
    code: 1,
    out: expect.stringContaining('--force'),
  });
  expect(await sendonce('outbox discard 1', environment)).toMatchObject({ code: 0, out: 'Discarded 1 row.\n' });
  await expect.poll(status, pollOptions).toMatchObject({ backlog: 0 });
  expect(cluster.records('orders').map(({ value }) => String(value))).toEqual(['second', 'third']);
});

test('doctor checks Postgres without writing, and compares its key retention with the topics', async () => {
  const { url, pool } = await createDatabase(postgres, 'billing');
  const { hostname: PGHOST, port: PGPORT } = new URL(url);
  const environment = { PGHOST, PGPORT, PGUSER: 'postgres', PGDATABASE: 'billing', DATABASE_URL: '' };
  expect(await doctor('', environment)).toMatchObject({
    code: 1,
    statuses: { kafka: 'skipped', 'postgres.migrations': 'failed sendonce.sendonce_outbox,sendonce.sendonce_dedup' },
  });

  const store = postgresStore({ pool });
  await Promise.all([store.ensureSchema(), createOutbox({ pool }).ensureSchema()]);
  await createDeduplicator({ store, namespace: 'billing', retentionMs: 86_400_000 }).ready();
  const sound = {
    'postgres.fsync': 'ok',
    'postgres.replicas': 'ok',
    'postgres.migrations': 'ok',
    'postgres.failed-rows': 'ok',
  };
  expect(await doctor('', environment)).toMatchObject({ code: 0, statuses: { 'postgres.connection': 'ok', ...sound } });
  await pool.query('ALTER DATABASE billing SET default_transaction_read_only = on');
  expect(await doctor('', environment)).toMatchObject({
    code: 1,
    statuses: { 'postgres.connection': 'failed', ...sound },
  });
  await pool.query('BEGIN READ WRITE; ALTER DATABASE billing RESET default_transaction_read_only; COMMIT');
  const topics = { day: { retentionMs: 86_400_000 }, longer: { retentionMs: 86_400_001 } };
  await using kafka = await createMemoryCluster({ topics }).listen();
  const retention = async (args = '') =>
    (await doctor(`--brokers ${kafka.brokers} ${args}`, environment)).statuses['kafka.retention'];
  expect(await retention()).toBe('warning longer');

  await pool.query('CREATE ROLE guest LOGIN');
  const asGuest = `--postgres ${url.replace('postgres@', 'guest@')}`;
  expect(await doctor(asGuest)).toMatchObject({
    code: 1,
    statuses: {
      'postgres.privileges': 'failed public.sendonce_outbox; failed public.sendonce_dedup',
      'postgres.migrations': 'unknown public.sendonce_outbox; unknown public.sendonce_dedup',
    },
  });
  expect(await retention(asGuest)).toBe('unknown');
  await sendonce('migrate --grant guest', environment);
  expect(await doctor(asGuest)).toMatchObject({ code: 0, statuses: { 'postgres.privileges': 'ok' } });
  await pool.query('REVOKE DELETE ON sendonce_outbox FROM guest');
  expect(await doctor(asGuest)).toMatchObject({
    code: 1,
    out: expect.stringContaining('lacks DELETE on public.sendonce_outbox'),
  });
  await sendonce('migrate --schema private', environment);
  expect((await doctor(`${asGuest} --schema private`)).out).toContain('lacks USAGE on the schema');

  await pool.query('ALTER DATABASE billing SET synchronous_commit = off');
  await pool.query('DELETE FROM sendonce_dedup_versions WHERE version > 1');
  expect((await doctor('', environment)).statuses).toMatchObject({
    'postgres.fsync': 'warning',
    'postgres.migrations': 'failed public.sendonce_dedup',
  });

  for (const flag of ['--outbox-table', '--keys-table'])
    expect(await sendonce(`doctor ${flag} a;b`, environment)).toMatchObject({ code: 2, out: '' });
  const refused = await doctor(`--postgres ${url.replace('postgres@', 'nobody:secret@')}`);
  expect(refused.statuses).toMatchObject({ 'postgres.connection': 'failed', 'postgres.fsync': 'unknown' });
  expect(refused.out).not.toContain('secret');
});

test('doctor checks eviction and persistence in Redis, where it may', async () => {
  await using redis = await startRedis({ own: true });
  const client = new Redis(redis.url);
  onTestFinished(() => client.disconnect());
  const { host } = new URL(redis.url);
  expect(await doctor('', { REDIS_URL: redis.url })).toMatchObject({
    code: 0,
    statuses: { 'redis.connection': 'ok', 'redis.eviction': 'ok', 'redis.persistence': 'ok' },
  });
  await client.call('CONFIG', 'SET', 'maxmemory-policy', 'volatile-lru', 'appendonly', 'no');
  expect(await doctor(`--redis ${redis.url}`)).toMatchObject({
    code: 1,
    statuses: { 'redis.eviction': `failed ${host}`, 'redis.persistence': `warning ${host}` },
  });
  await client.call('ACL', 'SETUSER', 'app', 'on', '>right-secret', '+@all', '-info');
  expect(await doctor(`--redis redis://app:right-secret@${host}`)).toMatchObject({
    code: 3,
    statuses: { 'redis.connection': 'ok', 'redis.eviction': `unknown ${host}` },
  });
  const refused = await doctor(`--redis redis://app:wrong-secret@${host}`);
  expect(refused.statuses).toMatchObject({ 'redis.connection': 'failed', 'redis.eviction': 'unknown' });
  expect(refused.out).not.toContain('secret');
});

test('doctor warns when Redis is near its maxmemory', async () => {
  await using redis = await startRedis({ own: true });
  const client = new Redis(redis.url);
  onTestFinished(() => client.disconnect());
  await client.setrange('filler', 30_000_000, 'x');
  const used = Number(/used_memory:(\d+)/.exec(await client.info('memory'))![1]);
  for (const [times, status] of [
    [0, 'ok'],
    [2, 'ok'],
    [1.1, `warning ${new URL(redis.url).host}`],
  ] as const) {
    await client.config('SET', 'maxmemory', Math.round(times * used));
    expect(await doctor(`--redis ${redis.url}`)).toMatchObject({ code: 0, statuses: { 'redis.memory': status } });
  }
});
