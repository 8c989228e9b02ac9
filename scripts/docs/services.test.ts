import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { type KafkaCluster, startKafka, withAdmin } from '@sendonce/test-services';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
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

const extracted = extractExamples('docs-services');
const runnable = extracted.filter(({ example }) => example.runs === 'with services');
// kafkajs, which the hidden code uses, causes that warning. Optimizing PGlite's WebAssembly would take seconds.
const flags = ['--conditions=@sendonce/source', '--disable-warning=TimeoutNegativeWarning', '--liftoff-only'];

function run(file: string, env: Record<string, string>, cwd = repositoryRoot) {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(KAFKA_|PG|DATABASE_URL)/.test(name));
  return promisify(execFile)(process.execPath, [...flags, file], {
    cwd,
    env: { ...Object.fromEntries(inherited), NO_COLOR: '1', ...env },
    timeout: 90_000,
    killSignal: 'SIGKILL',
  });
}

/** The variables that name Kafka and a new, empty database. */
async function newServices() {
  const database = `example_${++databases}`;
  await pool.query(`CREATE DATABASE ${database}`);
  const { hostname, port, username } = new URL(postgres.url);
  return { KAFKA_BROKERS: kafka.bootstrap[0]!, PGHOST: hostname, PGPORT: port, PGUSER: username, PGDATABASE: database };
}

it.for(runnable.map(({ markdown, example, file }) => [`${markdown}:${example.line}`, file] as const))(
  '%s runs to its end with Kafka and Postgres',
  async ([, file]) => {
    const env = await newServices();
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll('localhost:9092', env.KAFKA_BROKERS));
    expect((await run(file, env)).stderr).toBe('');
  },
);

describe('getting-started.md', () => {
  const [service, replacement] = extracted.filter(({ markdown }) => markdown === 'docs/guide/getting-started.md');
  const [, result] = /```text\n(.+)\n/.exec(readFileSync(join(repositoryRoot, service!.markdown), 'utf8'))!;

  it('invoices each order once on the broker and PGlite, although it is killed', async () => {
    const command = join(repositoryRoot, 'packages/cli/src/program/main.ts');
    const broker = spawn(process.execPath, [...flags, command, 'broker', '--port', '0']);
    const folder = mkdtempSync(join(tmpdir(), 'sendonce-started-'));
    onTestFinished(() => {
      broker.kill();
      rmSync(folder, { recursive: true, force: true });
    });
    const [line] = await once(createInterface(broker.stdout), 'line');
    const env = { KAFKA_BROKERS: line.split(' ').at(-1) };

    const first = run(service!.file, env, folder);
    let printed = 0;
    createInterface(first.child.stdout!).on('line', () => ++printed === 5 && first.child.kill('SIGKILL'));
    await expect(first).rejects.toMatchObject({ signal: 'SIGKILL' });
    const { stdout } = await run(service!.file, env, folder);
    expect(stdout).toContain(result);
    expect(stdout.match(/invoicing/g)!.length).toBeLessThan(30);
  });

  it('does the same on Kafka and Postgres, with its three lines replaced', async () => {
    const lines = replacement!.example.code.split('\n');
    const code = readFileSync(service!.file, 'utf8').replace(
      /^.*(?:PGlite|postgres\.close).*$/gm,
      () => lines.shift()!,
    );
    const file = service!.file.replace(/\.ts$/, '-real.ts');
    writeFileSync(file, code);
    expect(await run(file, await newServices())).toMatchObject({
      stdout: expect.stringContaining(result!),
      stderr: '',
    });
  });
});
