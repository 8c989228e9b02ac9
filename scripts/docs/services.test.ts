import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { type KafkaCluster, startKafka, withAdmin } from '@sendonce/test-services';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { extractExamples } from './extracted.ts';

let kafka: KafkaCluster;
let postgres: PostgresService;
let pool: pg.Pool;
let databases = 0;

beforeAll(async () => {
  // Never a shared cluster, since all topics are deleted after each example.
  [kafka, postgres] = await Promise.all([startKafka({ config: {} }), startPostgres({ own: true })]);
  pool = new pg.Pool({ connectionString: postgres.url });
});

afterEach(() =>
  withAdmin(kafka.bootstrap, async (admin) => {
    const topics = async (): Promise<string[]> => (await admin.listTopics()).filter((name) => !name.startsWith('__'));
    await admin.deleteTopics({ topics: await topics() });
    await vi.waitFor(async () => expect(await topics()).toEqual([]), { timeout: 30_000 });
  }),
);

afterAll(async () => {
  await pool?.end();
  await Promise.all([kafka?.stop(), postgres?.close()]);
});

const runnable = extractExamples('docs-services').filter(({ example }) => example.runs === 'with services');

it.for(runnable.map(({ markdown, example, file }) => [`${markdown}:${example.line}`, file] as const))(
  '%s runs to its end with Kafka and Postgres',
  async ([, file]) => {
    const database = `example_${++databases}`;
    await pool.query(`CREATE DATABASE ${database}`);
    const { hostname, port, username } = new URL(postgres.url);
    const KAFKA_BROKERS = kafka.bootstrap[0]!;
    const env = { KAFKA_BROKERS, PGHOST: hostname, PGPORT: port, PGUSER: username, PGDATABASE: database };
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll('localhost:9092', KAFKA_BROKERS));
    const inherited = Object.entries(process.env).filter(([name]) => !/^(KAFKA_|PG)/.test(name));
    // kafkajs, which the hidden code uses, causes that warning.
    const flags = ['--conditions=@sendonce/source', '--disable-warning=TimeoutNegativeWarning'];
    const { stderr } = await promisify(execFile)(process.execPath, [...flags, file], {
      cwd: repositoryRoot,
      env: { ...Object.fromEntries(inherited), ...env },
      timeout: 90_000,
      killSignal: 'SIGKILL',
    });
    expect(stderr).toBe('');
  },
);
