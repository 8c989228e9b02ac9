/**
 * Runs the manual's set-ups for `environment()` in each test runner. The shell and a `.env` file name a developer's servers, for
 * which a server that counts its connections stands in.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { listings } from '@sendonce/test-services/manual';
import { compileCache } from '@sendonce/test-services/node-processes';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { installSources } from './installed-sources.testkit.ts';
import { slowMs, withSlowLimits } from './run-example.testkit.ts';

const page = listings.testSetUpsPage();
const folder = mkdtempSync(join(tmpdir(), 'sendonce-unchanged-'));
const project = join(folder, 'project');
const read = (path: string): string => readFileSync(join(project, path), 'utf8');
const write = (path: string, content: string): void => writeFileSync(join(project, path), content);

let strays = 0;
const developers = createServer((socket) => {
  strays++;
  socket.destroy();
});
let env: NodeJS.ProcessEnv;

/** A CommonJS service that starts when it is imported. Its migration reads a variable that only `.env` has, as Prisma's does. */
function writeJestSuite(): void {
  const shown = page.matchAll(/^```js\n\/\/ (jest-\w+\.js).*\n([\s\S]*?)^```/gm);
  for (const [, name, code] of shown) write(`commonjs/${name}`, withSlowLimits(code!));
  const jest = { transform: {}, setupFiles: ['./jest-bed.js'], setupFilesAfterEnv: ['./jest-hooks.js'] };
  write('commonjs/package.json', JSON.stringify({ scripts: { migrate: 'node --env-file=.env migrate.js' }, jest }));
  write('commonjs/.env', `DIRECT_URL=${env.DATABASE_URL}`);
  write(
    'commonjs/migrate.js',
    `const { Pool } = require('pg');
const run = (name, sql) => new Pool({ connectionString: process.env[name], allowExitOnIdle: true }).query(sql);
run('DIRECT_URL', 'CREATE TABLE invoices (id text)').then(() => run('DATABASE_URL', "INSERT INTO invoices VALUES ('seed')"));`,
  );
  write(
    'commonjs/service.js',
    `exports.pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL });
exports.started = require('sendonce').createClient({ postgres: exports.pool }).then(async (sendonce) => {
  await sendonce.ensureTopics({ orders: {} });
  const handle = ({ value }, { client }) => client.query('INSERT INTO invoices VALUES ($1)', [String(value)]);
  await sendonce.consume({ groupId: 'billing', topics: ['orders'], handle });
  return sendonce;
});`,
  );
  const test = `const { bed } = require('./jest-bed.js');
const { pool, started } = require('./service.js');
test.each(['a', 'b'])('order %s is invoiced', async (value) => {
  await (await started).publish({ topic: 'orders', value, idempotencyKey: 'same' });
  await bed.idle();
  expect((await pool.query('TABLE invoices ORDER BY id')).rows).toEqual([{ id: value }, { id: 'seed' }]);
});`;
  write('commonjs/first.test.js', test);
  const late = "let pool, started; beforeAll(() => { ({ pool, started } = require('./service.js')); });";
  write('commonjs/late.test.js', test.replace(/.*service.js.*/, late).replace('order %s', 'payment %s'));
}

function writeNodeSuite(): void {
  const hooks = "{ after as afterAll, beforeEach } from 'node:test'";
  write('src/node-setup.ts', read('src/test-setup.ts').replace("{ afterAll, beforeEach } from 'vitest'", hooks));
  write(
    'src/under-node.ts',
    `import assert from 'node:assert/strict';
import { test } from 'node:test';
import { placeOrder, startInvoicing } from './service.ts';
import { bed, postgres } from './node-setup.ts';
await startInvoicing();
for (const total of [20, 30]) test('an order is invoiced', async () => {
  await placeOrder({ id: 'order-1', total });
  await bed.idle();
  assert.deepEqual((await postgres.query('SELECT total FROM invoices')).rows, [{ total }]);
});`,
  );
}

beforeAll(async () => {
  await once(developers.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(developers.address() as AddressInfo).port}`;
  const PATH = `${dirname(process.execPath)}:${process.env.PATH}`;
  const quiet = { NO_COLOR: '1', npm_config_update_notifier: 'false' };
  env = { PATH, ...quiet, KAFKA_BROKERS: address, DATABASE_URL: `postgres://developer@${address}/development` };
  cpSync(join(repositoryRoot, 'examples/drizzle'), project, { recursive: true });
  symlinkSync(join(repositoryRoot, 'node_modules'), join(folder, 'node_modules'));
  await installSources(project, [], { commonjs: true });
  mkdirSync(join(project, 'commonjs'));
  write('src/connections.ts', withSlowLimits(read('src/connections.ts')));
  writeJestSuite();
  writeNodeSuite();
}, 600_000);
afterEach(() => expect(strays).toBe(0));
afterAll(() => {
  developers.close();
  rmSync(folder, { recursive: true, force: true });
});

/** Rejects unless the runner exits by itself with 0. */
async function run(cwd: string, ...args: string[]): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, {
    cwd,
    env: { ...compileCache, ...env },
  });
  expect(stdout + stderr).not.toMatch(/warning|SENDONCE_|did not exit|open handle/i);
  return stdout + stderr;
}

const jest = [fileURLToPath(import.meta.resolve('jest/bin/jest')), '--no-cache', '--no-watchman', '--runInBand'];

describe('a service that creates its client at import', { timeout: 600_000 }, () => {
  it('passes its tests in Vitest', async () => {
    const limits = [`--testTimeout=${slowMs}`, `--hookTimeout=${slowMs}`, '--maxWorkers=1'];
    const vitest = join(repositoryRoot, 'node_modules/vitest/vitest.mjs');
    expect(await run(project, vitest, 'run', ...limits, 'src/')).toMatch(/Tests +5 passed/);
  });

  it('passes its tests in Jest, whose child processes do not inherit the tests’ process.env', async () => {
    expect(await run(join(project, 'commonjs'), ...jest, `--testTimeout=${slowMs}`)).toMatch(/Tests: +4 passed/);
  });

  it('lets Jest exit when -t skips a file that loads it in beforeAll', async () => {
    const args = [...jest, `--testTimeout=${slowMs}`, '-t', 'order'];
    expect(await run(join(project, 'commonjs'), ...args)).toMatch(/Tests: +2 skipped, 2 passed/);
  });

  it('passes its tests in node:test', async () => {
    const args = ['--import', './src/node-setup.ts', '--test', '--test-reporter=tap', 'src/under-node.ts'];
    expect(await run(project, ...args)).toContain('# pass 2\n# fail 0');
  });
});
