/**
 * What `outbox.keepSentMs` costs a relay, and how long `sendonce outbox verify` takes, on one Postgres and one Kafka. The command verifies a
 * tenth of `--events`, and then all of them. It runs from the build, as users run it, unless `--source` is given. Needs Linux.
 *
 *   npm run keep-sent -w bench [-- --backlog 40000 --rounds 5 --events 1000000 --source]
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { startKafka } from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { tableHead, tableRow } from '../side-by-side/turns.ts';
import { countsOf, drainRate, quantile } from './measuring.ts';
import { type Subject, sendonce } from './subjects.ts';

const { values } = parseArgs({
  options: {
    backlog: { type: 'string', default: '40000' },
    rounds: { type: 'string', default: '5' },
    events: { type: 'string', default: '1000000' },
    source: { type: 'boolean', default: false },
  },
});
const { backlog, rounds, events } = countsOf(values, ['backlog', 'rounds', 'events']);
const dayMs = 86_400_000;
const cli = join(import.meta.dirname, '../../packages/cli');
const program = values.source
  ? ['--conditions=@sendonce/source', join(cli, 'src/program/main.ts')]
  : [join(cli, 'dist/program/main.js')];
/** Makes the command print its `VmHWM`. `resourceUsage().maxRSS` would include this process's memory from before the `exec`. */
const printPeakMemory = `data:text/javascript,import { readFileSync } from 'node:fs';
  process.on('exit', () => console.error(readFileSync('/proc/self/status', 'utf8').match(/VmHWM.*/)[0]));`;

await using postgres = await startPostgres({
  settings: { fsync: 'on', shared_buffers: '512MB', max_wal_size: '8GB', checkpoint_timeout: '30min' },
});
await using kafka = await startKafka({ jvmArgs: ['-Xms1g', '-Xmx1g'] });
const pool = new pg.Pool({ connectionString: postgres.url });
const numberOf = async (sql: string): Promise<number> => Number((await pool.query(`SELECT ${sql} AS n`)).rows[0].n);
const walPosition = (): Promise<number> => numberOf("pg_current_wal_insert_lsn() - '0/0'");
const rounded = (figure: number): string => Math.round(figure).toLocaleString('en');

/** Each outbox gets a topic of its own, so that the command reads no other case's records. */
async function outboxFor(name: string, keepSentMs?: number): Promise<Subject> {
  const topic = `${name}-${Date.now()}`;
  await kafka.createTopic({ topic, partitions: 6 });
  return sendonce({ pool, brokers: kafka.bootstrap, topic, keys: 10_000 }, keepSentMs);
}

interface Drain {
  readonly rate: number;
  /** The WAL for each event that the relay writes. Publishing writes the same with and without the option. */
  readonly walBytes: number;
  readonly keptBytes: number;
}

async function drain(subject: Subject, rows: number): Promise<Drain> {
  await subject.prepare(rows);
  const walBefore = await walPosition();
  const rate = await drainRate(subject, rows);
  const walBytes = (await walPosition()) - walBefore;
  const keptBytes = await numberOf("pg_total_relation_size(to_regclass('sendonce.outbox_v5_sent'))");
  return { rate, walBytes: walBytes / rows, keptBytes: keptBytes / rows };
}

async function compareDrains(): Promise<void> {
  const cases = [
    { name: 'not set', subject: await outboxFor('plain'), drains: [] as Drain[] },
    { name: 'a day', subject: await outboxFor('kept', dayMs), drains: [] as Drain[] },
  ] as const;
  for (const { subject } of cases) await drain(subject, backlog);
  for (let round = 0; round < rounds; round++) {
    // The order alternates, so that neither case always follows the other.
    for (const { subject, drains } of round % 2 === 0 ? cases : cases.toReversed())
      drains.push(await drain(subject, backlog));
  }
  console.log(`Draining ${rounded(backlog)} events, median of ${rounds}\n`);
  console.log(tableHead(['`keepSentMs`', 'Records/s', "Relay's WAL bytes/event", 'Kept bytes/event']));
  for (const { name, drains } of cases) {
    const samples = (['rate', 'walBytes', 'keptBytes'] as const).map((figure) => drains.map((each) => each[figure]));
    console.log(tableRow([name, ...samples.map((each) => rounded(quantile(each, 0.5)))]));
  }
  const ratios = cases[1].drains.map(({ rate }, round) => rate / cases[0].drains[round]!.rate);
  const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
  console.log(`\nRate with / without: ${quantile(ratios, 0.5).toFixed(2)} (${range}); the goal is at least 0.7.\n`);
}

/** Sends `count` events and verifies them. The time includes the command's start. Returns a row of the table. */
async function verify(count: number): Promise<string> {
  await drain(await outboxFor('verified', dayMs), count);
  const env = { DATABASE_URL: postgres.url, KAFKA_BROKERS: String(kafka.bootstrap) };
  const args = [
    '--import',
    printPeakMemory,
    ...program,
    'outbox',
    'verify',
    '--outbox-table',
    'sendonce.outbox',
    '--json',
  ];
  const startMs = performance.now();
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env });
  const seconds = (performance.now() - startMs) / 1_000;
  if (JSON.parse(stdout).checked !== count) throw new Error(`The command did not check ${count} events: ${stdout}`);
  const peakKb = Number(/VmHWM:\s*(\d+)/.exec(stderr)![1]);
  return tableRow([rounded(count), seconds.toFixed(1), rounded(peakKb / 1_024)]);
}

try {
  await compareDrains();
  const rows = [await verify(Math.ceil(events / 10)), await verify(events)];
  console.log([tableHead(['Events verified', 'Seconds', 'Peak RSS, MB']), ...rows].join('\n'));
  console.log('\nThe goals are under 512 MB for a million events, and at most about ten times the time of a tenth.');
} finally {
  await pool.end();
}
