/**
 * Delayed events beside the plain outbox, in CPU time and buffers, which a busy machine distorts less than rates. Needs Linux, for the CPU time
 * of Postgres. The broker is in memory, so its work counts as Node's in every case.
 *
 *   npm run delays -w bench [-- --due 100000 --pending 1000000]
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createOutbox } from '@sendonce/outbox';
import { createProducer } from '@sendonce/producer-core';
import { startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import pg from 'pg';
import { countsOf } from './measuring.ts';

const { values } = parseArgs({
  options: { due: { type: 'string', default: '100000' }, pending: { type: 'string', default: '1000000' } },
});
const { due, pending } = countsOf(values, ['due', 'pending']);
const idleMs = 10_000;

await using postgres = await startPostgres({
  settings: { shared_buffers: '512MB', max_wal_size: '8GB', checkpoint_timeout: '30min', autovacuum: 'off' },
});
const admin = new pg.Pool({ connectionString: postgres.url });
await createOutbox({ pool: admin, table: 'outbox' }).ensureSchema();
const quiet = { info(): void {}, warn(): void {} };
const headers = `'[["idempotency-key","' || gen_random_uuid() || '"]]'`;
const records = (count: number): string =>
  `'a', (n % 10000)::text::bytea, repeat('x', 200)::bytea, ${headers} FROM generate_series(1, ${count}) n`;
const add = (count: number): string =>
  `INSERT INTO outbox (id, topic, key, value, headers) SELECT nextval('outbox_commit_seq'), ${records(count)}`;
const schedule = (count: number, at: string): string =>
  `INSERT INTO outbox_v4_delayed (digest, due_at, topic, key, value, headers) SELECT sha256(uuid_send(gen_random_uuid())), ${at}, ${records(count)}`;

async function buffers(): Promise<number> {
  const { rows } = await admin.query(`SELECT sum(heap_blks_hit + heap_blks_read + idx_blks_hit + idx_blks_read) AS total
    FROM pg_statio_user_tables`);
  return Number(rows[0].total);
}

/** A connection reports its statistics when it ends. */
async function end(pool: pg.Pool): Promise<void> {
  await pool.end();
  while ((await admin.query("SELECT FROM pg_stat_activity WHERE application_name = 'bench'")).rowCount) await sleep(20);
}
const newPool = (): pg.Pool =>
  new pg.Pool({ connectionString: postgres.url, application_name: 'bench', idleTimeoutMillis: 0 });

/** Runs a relay until it has published `count` records, or without any for `idleMs`. */
async function measure(name: string, fill: string, count: number): Promise<object> {
  console.error(name);
  const filling = newPool();
  await filling.query(fill);
  await filling.query('VACUUM ANALYZE outbox, outbox_v4_delayed');
  await end(filling);
  const buffersBefore = await buffers();
  const pool = newPool();
  const backends: number[] = [];
  let transactions = 0;
  pool.on('connect', (client) => backends.push((client as unknown as { processID: number }).processID));
  pool.on('acquire', () => transactions++);
  const cluster = createMemoryCluster({ brokers: 1, topics: { a: { partitions: 6 } } });
  const producer = await createProducer({ transport: cluster.transport(), logger: quiet });
  const [startMs, cpuBefore] = [performance.now(), process.cpuUsage()];
  const relay = createOutbox({ pool, table: 'outbox' }).startRelay({ producer, logger: quiet });
  if (count === 0) await sleep(idleMs);
  while (relay.health().published < count) await sleep(10);
  const [seconds, { user, system }] = [(performance.now() - startMs) / 1_000, process.cpuUsage(cpuBefore)];
  const postgresNs = backends.reduce(
    (sum, id) => sum + Number.parseInt(readFileSync(`/proc/${id}/schedstat`, 'utf8'), 10),
    0,
  );
  const result = {
    case: name,
    seconds: Number(seconds.toFixed(1)),
    'Node CPU ms': Math.round((user + system) / 1_000),
    'Postgres CPU ms': Math.round(postgresNs / 1e6),
    transactions,
  };
  await relay.close();
  await Promise.all([producer.close(), end(pool)]);
  return { ...result, buffers: (await buffers()) - buffersBefore };
}

await measure('warm-up', add(20_000), 20_000);
const cases = [
  ['idle', 'SELECT', 0],
  [`${due} in the outbox`, add(due), due],
  [`${due} due at once`, schedule(due, 'now()'), due],
  [`idle, ${pending} pending`, schedule(pending, "now() + interval '1 day' + n * interval '1 s'"), 0],
  [`${due} in the outbox, ${pending} pending`, add(due), due],
  [`${due} due at once, ${pending} pending`, schedule(due, 'now()'), due],
] as const;
const results = [];
for (const [name, fill, count] of cases) results.push(await measure(name, fill, count));
console.table(results);
await admin.end();
