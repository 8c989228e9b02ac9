/** Runs the files of the guide's Testing page in Vitest and in Jest, in a project that has today's sources as the package `sendonce`. */
import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { examplesOf, nameOf } from './examples.ts';
import { installSources } from './installed-sources.testkit.ts';
import { localLinksOf } from './links.ts';
import { slowMs, withSlowLimits } from './run-example.testkit.ts';

const read = (file: string): string => readFileSync(join(repositoryRoot, 'docs/guide', file), 'utf8');
const page = read('testing.md');

/** More tests than it takes for a process to be warned of producer churn. */
const totals = Array.from({ length: 12 }, (_, total) => total);

const folder = mkdtempSync(join(tmpdir(), 'sendonce-suite-'));
const project = join(folder, 'project');
let postgres: PostgresService;

function write(path: string, content: string): void {
  mkdirSync(dirname(join(project, path)), { recursive: true });
  writeFileSync(join(project, path), content);
}

/** Writes the files that the page shows or links three times: as they are, with the database on a server, and with a bug in the service's handler. */
function writeSuites(): void {
  const shown = examplesOf(page).map(({ code }) => withSlowLimits(code));
  const linked = localLinksOf(page)
    .filter(({ target }) => target.endsWith('.ts'))
    .map(({ target }) => `// ${basename(target)}\n${read(target)}`);
  const [onServer] = shown.filter((code) => nameOf(code) === undefined);
  for (const code of [...shown, ...linked]) {
    const name = nameOf(code);
    if (name === undefined) continue;
    write(`pglite/${name}`, code.replace('[20, 30]', JSON.stringify(totals)));
    write(`server/${name}`, name === 'database.ts' ? onServer! : code);
    write(`broken/${name}`, code.replace("if (event.type !== 'placed') return;", 'event.missing.total;'));
  }
}

/** Gives Jest a TypeScript transform that needs no further package. */
function configureJest(): void {
  const jest = { transform: { '\\.ts$': './strip-types.cjs' }, extensionsToTreatAsEsm: ['.ts'] };
  write('package.json', JSON.stringify({ type: 'module', jest }));
  write('strip-types.cjs', "exports.process = (code) => ({ code: require('module').stripTypeScriptTypes(code) });");
}

beforeAll(async () => {
  postgres = await startPostgres({ own: true });
  await installSources(project, ['consumer-dedup', 'producer-core', 'transport-memory']);
  symlinkSync(join(repositoryRoot, 'node_modules'), join(folder, 'node_modules'));
  writeSuites();
  configureJest();
});
afterAll(async () => {
  await postgres?.close();
  rmSync(folder, { recursive: true, force: true });
});

describe.for([
  {
    runner: 'Vitest',
    command: 'npx vitest run --globals',
    args: [join(repositoryRoot, 'node_modules/vitest/vitest.mjs'), 'run', '--globals', `--hookTimeout=${slowMs}`],
  },
  {
    runner: 'Jest',
    command: 'NODE_OPTIONS=--experimental-vm-modules npx jest',
    args: ['--experimental-vm-modules', fileURLToPath(import.meta.resolve('jest/bin/jest')), '--no-cache'],
  },
])('in $runner', ({ command, args }) => {
  async function run(...filters: readonly string[]): Promise<{ status: unknown; output: string }> {
    const { hostname, port, username } = new URL(postgres.url);
    const env = { PATH: process.env.PATH, NO_COLOR: '1', PGHOST: hostname, PGPORT: port, PGUSER: username };
    const flags = ['--disable-warning=ExperimentalWarning', '--liftoff-only'];
    const child = spawn(
      process.execPath,
      [...flags, ...args, `--testTimeout=${slowMs}`, '--maxWorkers=1', ...filters],
      {
        cwd: project,
        env: { ...env, PGDATABASE: 'postgres' },
      },
    );
    onTestFinished(() => void child.kill());
    const exited = new Promise((resolve) => child.once('exit', resolve));
    const [status, ...streams] = await Promise.all([exited, text(child.stdout), text(child.stderr)]);
    return { status, output: streams.join('') };
  }

  it('the page’s tests pass on PGlite and on a server, warn only of their dead letter, and let the process exit', async () => {
    expect(page).toContain(command);
    const { status, output } = await run('pglite/', 'server/');
    // Each of the two suites has four tests that take no total, and the one on the server keeps the page's two totals.
    const count = totals.length + 2 + 2 * 4;
    expect(output).toMatch(new RegExp(`Tests:? +${count} passed`));
    const rest = output.replaceAll(/^.*SENDONCE_PUT_ASIDE.*total: Invalid input.*\n(.*--trace-warnings.*)?/gm, '');
    expect(rest).not.toMatch(/warning|SENDONCE_|console\.|std(out|err) \||exit/i);
    expect(status).toBe(0);
  }, 600_000);

  it('a handler’s bug fails the test with its own error and line', async () => {
    const { status, output } = await run('broken/invoicing', '-t', 'of 20');
    expect(output).toContain("TypeError: Cannot read properties of undefined (reading 'total')");
    expect(output).toMatch(/handle.*broken\/invoicing\.ts:\d+/);
    expect(status).toBe(1);
  }, 600_000);
});
