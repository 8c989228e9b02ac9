/** Uses the tarballs by the READMEs, in the example projects, in Nest, for a rewind, and on the oldest Node that `engines` allows. One file has all, since two builds would overwrite each other. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { readAllRecords, startKafka } from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { publishedWorkspaces, repositoryRoot } from '../workspaces.ts';
import { itRunsDev } from './dev.testkit.ts';
import { describeExampleProjects } from './example-projects.testkit.ts';
import { describeListedTelemetry } from './listed-telemetry.testkit.ts';
import { describeNestExample } from './nest-example.testkit.ts';
import { describeReadmes } from './readmes.testkit.ts';
import { itRewinds } from './rewind.testkit.ts';
import { cleanEnvironment, run } from './run-program.ts';
import { itExportsListedSubpaths } from './subpaths.testkit.ts';
import { itUsesTestBed } from './test-bed.testkit.ts';

const project = mkdtempSync(join(tmpdir(), 'sendonce-oldest-node-'));
const nodePackage = `node-${process.platform}-${process.arch}`;
const node = join(project, 'node_modules', nodePackage, 'bin/node');
const command = join(project, 'node_modules/.bin/sendonce');
const env = { ...cleanEnvironment(), PATH: `${dirname(node)}${delimiter}${process.env.PATH}` };
const versionOf = (folder: string) =>
  JSON.parse(readFileSync(join(repositoryRoot, folder, 'package.json'), 'utf8')).version;

function start(program: string, args: string[], variables = {}) {
  return promisify(execFile)(program, args, { cwd: project, env: { ...env, ...variables } });
}

/** Starts a command that keeps running, and resolves to the first address that it prints. */
async function serve(args: string[], address: RegExp, variables = {}) {
  const child = spawn(command, args, {
    cwd: project,
    env: { ...env, ...variables },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const [line] = await once(createInterface(child.stdout), 'line');
  return address.exec(line)![0];
}

beforeAll(() => run('npm', ['run', 'tarballs'], repositoryRoot), 600_000);
afterAll(() => rmSync(project, { recursive: true, force: true }));

describeReadmes();
describeExampleProjects();
describeListedTelemetry();
describeNestExample();
itRewinds();

it('the types of each separate package resolve for its importers', { timeout: 600_000 }, async () => {
  const { stdout } = await start(process.execPath, [join(import.meta.dirname, 'check-packages.ts'), '--types']);
  expect(stdout.match(/fit to publish/g)).toHaveLength(publishedWorkspaces().length);
});

describe('the oldest Node', () => {
  beforeAll(async () => {
    writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
    const install = ['install', '--no-audit', '--prefer-offline', '--ignore-scripts'];
    await run('npm', [...install, `${nodePackage}@26.0.0`], project);
    // From here on npm itself runs on that Node, so it refuses a dependency that needs a newer one.
    await start('npm', [
      ...install,
      '--engine-strict',
      join(repositoryRoot, `tarballs/sendonce-${versionOf('.')}.tgz`),
      `kafkajs@file:${join(repositoryRoot, `tarballs/sendonce-kafkajs-${versionOf('packages/kafkajs')}.tgz`)}`,
      ...['@types/node', 'knex', 'pg', 'zod'].map((name) => `${name}@${versionOf(`node_modules/${name}`)}`),
      'tsx@4.23.18',
      'typescript@5.9.3',
    ]);
    const [service, test] = readFileSync(join(repositoryRoot, 'README.md'), 'utf8').matchAll(/```ts\n(.*?)```/gs);
    writeFileSync(join(project, 'service.ts'), service![1]!);
    writeFileSync(join(project, 'retry.test.mjs'), test![1]!);
  }, 600_000);

  itExportsListedSubpaths(project, node);
  itUsesTestBed(project, node, env);
  itRunsDev(project, command, env);

  it("passes the README's test", async () => {
    expect((await start('node', ['--version'])).stdout).toBe('v26.0.0\n');
    expect((await start(node, ['--test'])).stdout).toMatch(/pass 1\n. fail 0/);
  });

  it("runs the README's service on Kafka and Postgres, and the command beside it", async () => {
    const [kafka, postgres] = await Promise.all([startKafka({ config: {} }), startPostgres({ own: true })]);
    const pool = new pg.Pool({ connectionString: postgres.url });
    onTestFinished(async () => void (await Promise.all([kafka.stop(), pool.end().then(() => postgres.close())])));
    await pool.query('CREATE TABLE orders (id text, total int); CREATE TABLE invoices (id text, total int)');
    const { hostname, port, username } = new URL(postgres.url);
    const servers = { KAFKA_BROKERS: kafka.bootstrap[0]!, PGHOST: hostname, PGPORT: port, PGUSER: username };

    const service = start(node, ['service.ts'], servers);
    onTestFinished(() => void service.child.kill('SIGKILL'));
    const invoiced = async () => {
      expect((await pool.query('TABLE invoices')).rows).toEqual([{ id: expect.stringMatching(/^order-/), total: 20 }]);
      expect(await readAllRecords(kafka.bootstrap, 'invoices')).toHaveLength(1);
    };
    await Promise.race([service, vi.waitFor(invoiced, { timeout: 90_000, interval: 200 })]);

    const sendonce = async (...args: string[]) => (await start(command, args, servers)).stdout;
    const database = ['--postgres', postgres.url];
    expect(await sendonce('status', ...database)).toContain('billing');
    expect(await sendonce('lag', 'billing')).toContain('orders');
    // The tests' Postgres runs without fsync, which is a finding.
    await expect(sendonce('doctor', ...database)).rejects.toMatchObject({
      stdout: expect.stringContaining('fsync'),
      stderr: '',
    });
    const page = await fetch(await serve(['ui', ...database], /http:\S+/, servers));
    expect(await page.text()).toContain('sendonce');

    service.child.kill('SIGTERM');
    expect((await service).stderr).toBe('');
    await invoiced();
  });

  it('stores the keys and fingerprints of a newer Node, and has the same codecs', async () => {
    copyFileSync(join(import.meta.dirname, 'node-differences.mjs'), join(project, 'differences.mjs'));
    const observed = async (program: string) => {
      const KAFKA_BROKERS = await serve(['broker', '--port', '0', '--topic', 'alias'], /\S+$/);
      return JSON.parse((await start(program, ['differences.mjs'], { KAFKA_BROKERS })).stdout);
    };
    const [oldest, newest] = [await observed(node), await observed(process.execPath)];
    expect(newest).toMatchObject({
      outcomes: ['processed', 'processed', 'CONFLICT', 'processed', 'UNUSABLE_KEY', 'UNUSABLE_KEY', 'processed'],
      decoded: Array(4).fill('9007199254740993'),
      throughAlias: 'paid',
    });
    expect(oldest).toEqual(newest);
  });
});
