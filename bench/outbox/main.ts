/**
 * The outbox relay beside a bare loop, in turns on one Postgres and one Kafka:
 *
 *   npm run outbox -w bench [-- --backlog 40000 --keys 10000 --rounds 3 --commits 100 --only rate|latency|add]
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { startKafka } from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { countsOf, drainRate, quantile } from './measuring.ts';
import { bareLoop, type Subject, sendonce } from './subjects.ts';

const { values } = parseArgs({
  options: {
    backlog: { type: 'string', default: '40000' },
    keys: { type: 'string', default: '10000' },
    rounds: { type: 'string', default: '3' },
    commits: { type: 'string', default: '100' },
    only: { type: 'string' },
  },
});
const { backlog, keys, rounds, commits } = countsOf(values, ['backlog', 'keys', 'rounds', 'commits']);

await using postgres = await startPostgres({
  settings: {
    fsync: 'on',
    shared_buffers: '512MB',
    max_wal_size: '8GB',
    checkpoint_timeout: '30min',
  },
});
await using kafka = await startKafka({ jvmArgs: ['-Xms1g', '-Xmx1g'] });
const topic = `outbox-${Date.now()}`;
await kafka.createTopic({ topic, partitions: 6 });
const pool = new pg.Pool({ connectionString: postgres.url });
const services = { pool, brokers: kafka.bootstrap, topic, keys };
const ours = sendonce(services);
const bare = bareLoop(services);

async function drain(subject: Subject, rows: number): Promise<number> {
  await subject.prepare(rows);
  return drainRate(subject, rows);
}

/** Milliseconds from sending COMMIT to Kafka's acknowledgement, for one record at a time at about ten commits a second. */
async function latencies(subject: Subject): Promise<number[]> {
  console.error(`${subject.name}: ${commits} commits`);
  await subject.prepare(0);
  let acknowledged = Promise.withResolvers<number>();
  const stop = await subject.start(() => acknowledged.resolve(performance.now()));
  const client = await pool.connect();
  const samples: number[] = [];
  for (let commit = -10; commit < commits; commit++) {
    await sleep(50 + Math.random() * 100);
    acknowledged = Promise.withResolvers();
    await client.query('BEGIN');
    await subject.add(client, String(commit));
    const startMs = performance.now();
    await client.query('COMMIT');
    const endMs = await acknowledged.promise;
    if (commit >= 0) samples.push(endMs - startMs);
  }
  client.release();
  await stop();
  return samples;
}

/** Microseconds for BEGIN, one INSERT, `add` and COMMIT. Commits do not wait for the disk, which would hide the rest. */
async function smallTransaction(client: pg.PoolClient, subject: Subject | null): Promise<number> {
  const count = 300;
  const startMs = performance.now();
  for (let n = 0; n < count; n++) {
    await client.query('BEGIN');
    await client.query('INSERT INTO orders (note) VALUES ($1)', [n]);
    await subject?.add(client, String(n));
    await client.query('COMMIT');
  }
  return ((performance.now() - startMs) / count) * 1_000;
}

/** Milliseconds for which the COMMIT of many records holds the caller's locks. */
async function largeCommit(client: pg.PoolClient, records: number): Promise<number> {
  await client.query('BEGIN');
  await ours.addMany(client, records);
  const startMs = performance.now();
  await client.query('COMMIT');
  return performance.now() - startMs;
}

const includes = (part: string): boolean => values.only === undefined || values.only === part;
const goals: Record<string, { measured: number; goal: string }> = {};
const goal = (name: string, measured: number, target: string): void => {
  goals[name] = { measured: Number(measured.toFixed(2)), goal: target };
};

if (includes('rate')) {
  const cases = [
    [ours, backlog],
    [bare, backlog],
    [ours, backlog * 10],
  ] as const;
  for (const [subject, rows] of cases) if (rows <= backlog) await drain(subject, Math.ceil(rows / 2));
  const samples = cases.map((): number[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [index, [subject, rows]] of cases.entries()) samples[index]!.push(await drain(subject, rows));
  }
  const rates = samples.map((each) => Math.round(quantile(each, 0.5)));
  console.log(`Draining a backlog with ${keys} keys, median of ${rounds}`);
  console.table(cases.map(([{ name }, rows], index) => ({ relay: name, backlog: rows, 'records/s': rates[index] })));
  const [rate, bareRate, longRate] = rates as [number, number, number];
  goal('rate / the bare loop', rate / bareRate, 'at least 0.7');
  goal('rate at ten times the backlog / rate', longRate / rate, 'about 1');
}

if (includes('latency')) {
  const rows = [];
  for (const subject of [ours, bare]) {
    const samples = await latencies(subject);
    const [p50, p99] = [0.5, 0.99].map((share) => Number(quantile(samples, share).toFixed(1)));
    rows.push({ relay: subject.name, 'p50 ms': p50, 'p99 ms': p99 });
    if (subject === ours) goal('median commit-to-Kafka / 20 ms', p50! / 20, 'under 1');
  }
  console.log('From COMMIT to the acknowledgement, at ten commits a second');
  console.table(rows);
}

if (includes('add')) {
  await Promise.all([ours.prepare(0), bare.prepare(0)]);
  const client = await pool.connect();
  await client.query('SET synchronous_commit = off; CREATE TABLE orders (id bigserial PRIMARY KEY, note text)');
  const cases = Object.entries({
    'one INSERT, µs': () => smallTransaction(client, null),
    'with a plain outbox INSERT, µs': () => smallTransaction(client, bare),
    'with add, µs': () => smallTransaction(client, ours),
    'COMMIT of 20,000 records, ms': () => largeCommit(client, 20_000),
  });
  const samples = cases.map((): number[] => []);
  for (let round = 0; round < rounds * 3; round++) {
    for (const [index, [, measure]] of cases.entries()) samples[index]!.push(await measure());
  }
  client.release(true);
  console.log(`The cost of add, median of ${rounds * 3}`);
  console.table(
    cases.map(([transaction], index) => ({ transaction, time: Math.round(quantile(samples[index]!, 0.5)) })),
  );
}
if (values.only !== 'add') console.table(goals);
await pool.end();
