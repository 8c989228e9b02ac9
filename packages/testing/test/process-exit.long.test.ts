/** A bed that is never closed lets Jest exit, but no program ends while it waits for its bed. */
import { execFile } from 'node:child_process';
import { chmodSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { createTestBed } from '../src/index.ts';

const server = createTestBed();
const serverUrl = (await server.database()).url;
afterAll(server.close);
const jestProgram = createRequire(import.meta.url).resolve('jest/bin/jest');
const importBed = `import { createTestBed } from '${new URL('../src/index.ts', import.meta.url)}';`;

/** Runs Node in a folder with these files, which is also its temporary folder. It rejects unless Node exits with 0. */
async function runNode(files: Record<string, string>, args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const cwd = mkdtempSync(join(tmpdir(), 'sendonce-exit-'));
  chmodSync(cwd, 0o755);
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  const options = { cwd, env: { ...process.env, TMPDIR: cwd, ...env } };
  const running = promisify(execFile)(process.execPath, ['--conditions=@sendonce/source', ...args], options);
  onTestFinished(() => {
    running.child.kill('SIGKILL');
    rmSync(cwd, { recursive: true, maxRetries: 5 });
  });
  return { ...(await running), servers: () => readdirSync(cwd).filter((name) => name.startsWith('sendonce_test')) };
}

test.each([
  ['a throwaway server', {}],
  ['a URL', { BED_URL: serverUrl }],
])('Jest exits when it has skipped a file with a bed on %s', async (_, env) => {
  const testFile = (name: string) => `const bed = newBed();
    const pool = await bed.database();
    await pool.query('CREATE TABLE orders (id text)');
    beforeEach(() => bed.reset());
    afterAll(() => bed.close());
    test('${name}', () => pool.query('TABLE orders'));`;
  const files = {
    'package.json': JSON.stringify({ type: 'module', jest: { transform: {}, testEnvironment: './environment.js' } }),
    // Node loads an environment itself, so the bed needs no transform.
    'environment.js': `${importBed}
      import { createRequire } from 'node:module';
      const { TestEnvironment } = createRequire(${JSON.stringify(jestProgram)})('jest-environment-node');
      export default class extends TestEnvironment {
        async setup() {
          await super.setup();
          this.global.newBed = () => createTestBed({ postgres: process.env.BED_URL });
        }
      }`,
    'orders.test.js': testFile('orders'),
    'refunds.test.js': testFile('refunds'),
  };
  const jest = ['--experimental-vm-modules', jestProgram, '--runInBand', '--testTimeout=60000'];
  const { stderr, servers } = await runNode(files, [...jest, '-t', 'orders'], env);
  expect(stderr).toContain('1 skipped, 1 passed');
  await vi.waitFor(() => expect(servers()).toEqual([]), { timeout: 60_000, interval: 50 });
});

test("under Jest, a file's top level can await each step of a bed, and the end of its pool", async () => {
  const program = `${importBed}
    const bed = createTestBed();
    const [pool, other] = [await bed.database(), await bed.database()];
    for (const _ of [1, 2, 3]) {
      await Promise.all([pool.query('SELECT pg_sleep(0.01)'), pool.query('SELECT'), other.query('SELECT')]);
      await bed.reset();
    }
    await Promise.all([pool.query('SELECT'), other.query('SELECT')]);
    await pool.end();
    await bed.close();
    console.log('closed');`;
  const { stdout, servers } = await runNode({ 'main.mjs': program }, ['main.mjs'], { JEST_WORKER_ID: '1' });
  expect([stdout, servers()]).toEqual(['closed\n', []]);
});

test("without Jest, an open bed keeps a script's process alive", async () => {
  const program = `${importBed}
    const bed = createTestBed();
    await bed.database();
    setTimeout(() => bed.close().then(() => console.log('closed')), 200).unref();`;
  expect((await runNode({ 'main.mjs': program }, ['main.mjs'])).stdout).toBe('closed\n');
});
