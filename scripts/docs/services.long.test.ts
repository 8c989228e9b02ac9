import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { type KafkaCluster, startKafka, withAdmin } from '@sendonce/test-services';
import { type PostgresService, type RedisService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { Redis } from 'ioredis';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { bundleImports } from './bundled-imports.testkit.ts';
import { type ExtractedExample, extractExamples } from './extracted.ts';
import { gettingStarted, result, run } from './run-example.testkit.ts';

let kafka: KafkaCluster;
let postgres: PostgresService;
let redis: RedisService;
let pool: pg.Pool;
let databases = 0;

beforeAll(async () => {
  // Never a shared cluster, since all topics are deleted after each example.
  [kafka, postgres, redis] = await Promise.all([
    startKafka({ config: {} }),
    startPostgres({ own: true }),
    startRedis({ own: true }),
  ]);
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
  await Promise.all([kafka?.stop(), postgres?.close(), redis?.close()]);
});

const extracted = extractExamples('docs-services');
const runnable = extracted.filter(({ example }) => example.runs === 'with services');
const [, shop, billing, replacement] = extracted.filter(({ markdown }) => markdown === gettingStarted);
const closing = extracted.find(({ example }) => example.code.includes(listings.closeOnSignal().trim()));
const quickPGlite = import.meta.resolve('./quick-pglite.testkit.ts');

beforeAll(() =>
  bundleImports(
    [shop!, billing!, ...runnable].map(({ file }) => file),
    join(dirname(shop!.file), 'bundle'),
  ),
);

/** The variables that name Kafka, a new database and an empty Redis. */
async function newServices() {
  const database = `example_${++databases}`;
  await pool.query(`CREATE DATABASE ${database}`);
  // A database is removed much faster before the system has written its files to disk.
  onTestFinished(async () => void (await pool.query(`DROP DATABASE ${database} WITH (FORCE)`)));
  const keys = new Redis(redis.url);
  await keys.flushall().finally(() => keys.disconnect());
  const { hostname, port, username } = new URL(postgres.url);
  return {
    KAFKA_BROKERS: kafka.bootstrap[0]!,
    PGHOST: hostname,
    PGPORT: port,
    PGUSER: username,
    PGDATABASE: database,
    DATABASE_URL: Object.assign(new URL(postgres.url), { pathname: database }).href,
    REDIS_URL: redis.url,
  };
}

it.for(runnable.map(({ markdown, example, file }) => [`${markdown}:${example.line}`, file] as const))(
  '%s runs to its end with Kafka and Postgres',
  async ([, file]) => {
    const env = await newServices();
    const code = readFileSync(file, 'utf8').replaceAll('localhost:9092', env.KAFKA_BROKERS);
    writeFileSync(file, code.replace("'@electric-sql/pglite'", `'${quickPGlite}'`));
    expect((await run(file, env)).stderr).toBe('');
  },
);

it('the first services run on Kafka and Postgres, with their two lines replaced, and close on a signal', async () => {
  const start = async ({ file }: ExtractedExample, lastLine: string) => {
    const lines = replacement!.example.code.split('\n');
    const code = readFileSync(file, 'utf8').replace(/^.*PGlite.*$/gm, () => lines.shift()!);
    const real = file.replace(/\.ts$/, '-real.ts');
    writeFileSync(real, code + closing!.example.code.split('\n').slice(closing!.example.setupLines).join('\n'));
    const service = run(real, await newServices());
    onTestFinished(() => void service.child.kill('SIGKILL'));
    const printed = new Promise((resolve) =>
      createInterface(service.child.stdout!).on('line', (line) => line === lastLine && resolve(line)),
    );
    await Promise.race([printed, service]);
    return { service };
  };
  const started = [await start(shop!, 'shop is running'), await start(billing!, result)];
  for (const { service } of started) service.child.kill('SIGTERM');
  expect(await Promise.all(started.map(({ service }) => service))).toMatchObject([
    { stderr: '' },
    { stdout: expect.stringContaining(result), stderr: '' },
  ]);
});
