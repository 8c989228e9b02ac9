/** Runs the manual's set-up with `bed.client` in Vitest and in Jest, in a project that has today's sources as the package `sendonce`. */
import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { compileCache } from '@sendonce/test-services/node-processes';
import { type GeneratedPrisma, generatePrismaClient } from '@sendonce/test-services/prisma';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { examplesOf, nameOf } from './examples.ts';
import { installSources } from './installed-sources.testkit.ts';
import { slowMs, withSlowLimits } from './run-example.testkit.ts';

const read = (file: string): string => readFileSync(join(repositoryRoot, file), 'utf8');
const page = listings.testSetUpsPage();

/** More tests than it takes for a process to be warned of producer churn. */
const totals = Array.from({ length: 12 }, (_, total) => total);

const folder = mkdtempSync(join(tmpdir(), 'sendonce-suite-'));
const project = join(folder, 'project');
let postgres: PostgresService;
let prisma: GeneratedPrisma;

function write(path: string, content: string): void {
  mkdirSync(dirname(join(project, path)), { recursive: true });
  writeFileSync(join(project, path), content);
}

/** Returns the files that a page shows, and those of the invoicing service, by name. A block without a name has the key `null`. */
function filesOf(markdown: string): Map<string | null, string> {
  const shown = examplesOf(markdown).map(({ code }) => [nameOf(code) ?? null, withSlowLimits(code)] as const);
  const service = ['invoicing.ts', 'invoicing.test.ts', 'events.ts'].map(
    (name) => [name, read(`examples/invoicing/src/${name}`)] as const,
  );
  return new Map([...service, ...shown]);
}

function replaced(code: string, part: string, replacement: string): string {
  expect(code).toContain(part);
  return code.replace(part, replacement);
}

/** Writes the page's tests three times: as they are, on the bed's server, and with a bug in the service's handler. */
function writeSuitesOfPage(): void {
  const files = filesOf(page);
  const suite = (folder: string, changed: string, part: string, replacement: string): void => {
    for (const name of ['setup.ts', 'invoicing.test.ts', 'invoicing.ts', 'events.ts'])
      write(`${folder}/${name}`, name === changed ? replaced(files.get(name)!, part, replacement) : files.get(name)!);
  };
  suite('bed-pglite', 'invoicing.test.ts', '[20, 30]', JSON.stringify(totals));
  suite('bed-server', 'setup.ts', ', postgres: PGlite', '');
  suite('broken', 'invoicing.ts', "if (event.type !== 'placed') return;", 'event.missing.total;');
}

/** A set-up that gives Prisma the bed's pool. */
const prismaSetUp = `import { readdirSync, readFileSync } from 'node:fs';
import { PrismaPg } from '@prisma/adapter-pg';
import { type Client, joined } from 'sendonce';
import { createTestBed } from 'sendonce/testing';
import { PrismaClient } from '#prisma'; // your generated client

export const bed = createTestBed({ topics: { orders: {} } }); // your topics
const pool = await bed.database();
for (const name of readdirSync('prisma/migrations').sort())
  if (!name.includes('.')) await pool.query(readFileSync(\`prisma/migrations/\${name}/migration.sql\`, 'utf8'));
export const prisma = joined(new PrismaClient({ adapter: new PrismaPg(pool) }));
export let sendonce: Client;
beforeEach(() => bed.reset());
beforeEach(async () => { sendonce = await bed.client({ postgres: pool, rerunHandlers: true }); });
afterAll(() => bed.close());`;

/** A route and a handler on that set-up. The second migration needs the first, and adds a seed row. */
function writePrismaSuites(): void {
  write('prisma-client.ts', `export { PrismaClient } from ${JSON.stringify(prisma.file)};`);
  write('prisma/migrations/migration_lock.toml', 'provider = "postgresql"');
  write('prisma/migrations/1_legs/migration.sql', 'CREATE TABLE legs (run text, leg text, PRIMARY KEY (run, leg));');
  write('prisma/migrations/2_seed/migration.sql', "INSERT INTO legs VALUES ('a', 'seed');");
  write('prisma-setup.ts', prismaSetUp);
  const test = `import { bed, prisma, sendonce } from './prisma-setup.ts';
test.each([1, 2])('a route and a handler write once, in test %i', async () => {
  const handle = () => prisma.leg.create({ data: { run: 'a', leg: 'handler' } });
  await sendonce.consume({ groupId: 'legs', topics: ['orders'], handle });
  await prisma.$transaction(async (transaction) => {
    await transaction.leg.create({ data: { run: 'a', leg: 'route' } });
    await sendonce.publish({ topic: 'orders', value: 'a' }, { transaction });
  }, { timeout: ${slowMs} });
  await bed.idle();
  expect((await prisma.leg.findMany()).map(({ leg }) => leg).sort()).toEqual(['handler', 'route', 'seed']);
});`;
  write('with-prisma.test.ts', test);
  write('forgetful.test.ts', replaced(test, ', { transaction }', ''));
}

/** The manifest gives Jest a TypeScript transform that needs no further package. */
function writeManifest(): void {
  const jest = { transform: { '\\.ts$': './strip-types.cjs' }, extensionsToTreatAsEsm: ['.ts'] };
  write('package.json', JSON.stringify({ type: 'module', jest, imports: { '#prisma': './prisma-client.ts' } }));
  write('strip-types.cjs', "exports.process = (code) => ({ code: require('module').stripTypeScriptTypes(code) });");
}

beforeAll(async () => {
  postgres = await startPostgres({ own: true });
  await installSources(project, ['transport-memory']);
  symlinkSync(join(repositoryRoot, 'node_modules'), join(folder, 'node_modules'));
  prisma = await generatePrismaClient();
  writeSuitesOfPage();
  writePrismaSuites();
  writeManifest();
});
afterAll(async () => {
  await Promise.all([postgres?.close(), prisma?.remove()]);
  rmSync(folder, { recursive: true, force: true });
});

const vitest = [join(repositoryRoot, 'node_modules/vitest/vitest.mjs'), 'run', '--globals', `--hookTimeout=${slowMs}`];
const jest = ['--experimental-vm-modules', fileURLToPath(import.meta.resolve('jest/bin/jest')), '--no-cache'];

async function run(runner: readonly string[], ...filters: string[]): Promise<{ status: unknown; output: string }> {
  const { hostname, port, username } = new URL(postgres.url);
  const env = {
    ...compileCache,
    PATH: process.env.PATH,
    NO_COLOR: '1',
    PGHOST: hostname,
    PGPORT: port,
    PGUSER: username,
  };
  const flags = ['--disable-warning=ExperimentalWarning', '--liftoff-only'];
  const args = [...flags, ...runner, `--testTimeout=${slowMs}`, '--maxWorkers=1', ...filters];
  const child = spawn(process.execPath, args, { cwd: project, env: { ...env, PGDATABASE: 'postgres' } });
  onTestFinished(() => void child.kill());
  const exited = new Promise((resolve) => child.once('exit', resolve));
  const [status, ...streams] = await Promise.all([exited, text(child.stdout), text(child.stderr)]);
  return { status, output: streams.join('') };
}

function expectQuietPass({ status, output }: Awaited<ReturnType<typeof run>>, count: number): void {
  expect(output).toMatch(new RegExp(`Tests:? +${count} passed`));
  const rest = output.replaceAll(/^.*SENDONCE_PUT_ASIDE.*total: Invalid input.*\n(.*--trace-warnings.*)?/gm, '');
  expect(rest).not.toMatch(/warning|SENDONCE_|console\.|std(out|err) \||exit/i);
  expect(status).toBe(0);
}

describe.for([
  { name: 'Vitest', command: 'npx vitest run --globals', runner: vitest },
  { name: 'Jest', command: 'NODE_OPTIONS=--experimental-vm-modules npx jest', runner: jest },
])('in $name', { timeout: 600_000 }, ({ command, runner }) => {
  it('the page’s tests pass on PGlite and on a server, warn only of their dead letter, and let the process exit', async () => {
    expect(page).toContain(command);
    // Each of the two suites has a test that takes no total, and the one on the server keeps the page's two totals.
    expectQuietPass(await run(runner, 'bed-'), totals.length + 2 + 2);
  });

  it('a handler’s bug fails the test with its own error and line', async () => {
    const { status, output } = await run(runner, 'broken/invoicing', '-t', 'of 20');
    expect(output).toContain("TypeError: Cannot read properties of undefined (reading 'total')");
    expect(output).toMatch(/handle.*broken\/invoicing\.ts:\d+/);
    expect(status).toBe(1);
  });
});

describe('a Prisma set-up on the bed’s pool', { timeout: 600_000 }, () => {
  it('tests a route and a handler, and keeps the migrations’ rows for each test', async () => {
    expectQuietPass(await run(vitest, 'with-prisma'), 2);
  });

  it('fails the test of a route that omits { transaction }, and names its line', async () => {
    const { status, output } = await run(vitest, 'forgetful', '-t', 'test 1');
    expect(output).toMatch(/SendonceError: .*\{ transaction \}[\s\S]*❯ .*forgetful\.test\.ts:\d+/);
    expect(status).toBe(1);
  });
});
