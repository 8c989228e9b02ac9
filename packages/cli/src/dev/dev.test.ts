/** What `sendonce dev` decides before it starts anything. `test/dev` runs the command. */
import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { PassThrough } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type DevFlags, dev } from '../commands/dev.ts';
import { checkGiven, wasAdopted } from './databases.ts';
import { devFolderOf, nameFor, projectOf } from './folder.ts';
import { endProcesses, familyOf, listProcesses, listWithPs } from './processes.ts';
import { refuseStrictTurbo } from './turbo.ts';
import { aliasesOf, databaseNamesOf, refuseUnmapped } from './variables.ts';
import { checkWorkspace } from './workspace.ts';

function folderWith(files: Readonly<Record<string, object>>): string {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'sendonce-project-')));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), JSON.stringify(content));
  }
  return root;
}

test.for([
  ['an npm workspace', { 'package.json': { workspaces: [] } }, '.'],
  ['a pnpm workspace', { 'pnpm-workspace.yaml': {} }, '.'],
  ['a repository', { '.git': {} }, '.'],
  ['a package that merely lies above', { 'package.json': {} }, 'api'],
] as const)('the servers of a package in %s', ([, files, owner]) => {
  const root = folderWith({ ...files, 'api/package.json': {}, 'api/src/main.json': {} });
  expect(projectOf(join(root, 'api/src'))).toEqual({ service: join(root, 'api'), root: join(root, owner) });
});

test('a copied project has its own data, outside the project', () => {
  const copies = folderWith({ 'a/shop/package.json': {}, 'b/shop/package.json': {} });
  const [one, other] = ['a', 'b'].map((name) => devFolderOf({ XDG_STATE_HOME: '/state' }, join(copies, name, 'shop')));
  expect(one).toMatch(/^\/state\/sendonce\/shop_\w+$/);
  expect(other).not.toBe(one);
});

const api = { root: '/work', service: '/work/apps/api' };
const urls = { DATABASE_URL: 'postgres://db/shop', REPORTS: 'postgres://db/reports' };

test('the names by which stored data is found never change', () => {
  expect(nameFor('My Shop', '/work/My Shop')).toMatchInlineSnapshot(`"my_shop_cc6c6dcfed"`);
  expect(databaseNamesOf(api, [urls])).toMatchInlineSnapshot(`
    [
      "api_9b6b857bae",
      "reports_65ea5da36c",
    ]
  `);
  expect(databaseNamesOf(api, [urls], 'orders')).toMatchInlineSnapshot(`
    [
      "orders",
      "reports_64dbc0207c",
    ]
  `);
});

test('a package’s first database depends on its path, and on no URL', () => {
  const names = databaseNamesOf(api, [urls]);
  expect(databaseNamesOf(api, [{}])).toEqual([names[0]]);
  expect(new Set([...names, ...databaseNamesOf({ ...api, service: '/work/admin/api' }, [urls])]).size).toBe(4);
});

test('one dev for several packages warns of a database that they would share', () => {
  const root = folderWith({
    'package.json': { workspaces: ['*'] },
    'shop/package.json': {},
    'shop-worker/package.json': {},
    'billing/package.json': {},
  });
  const setUrl = (name: string, url: string) =>
    writeFileSync(join(root, name, '.env'), `DATABASE_URL=postgres://${url}`);
  setUrl('shop', 'localhost/shop');
  setUrl('shop-worker', 'pooler/shop');
  writeFileSync(join(root, 'shop/.env.test'), 'DATABASE_URL=postgres://localhost/shop_test');
  expect(checkWorkspace(root, ['./start.sh'], {}, true)).toEqual([]);

  setUrl('billing', 'user:secret@localhost/billing');
  expect(checkWorkspace(root, ['./start.sh'], {}, true)).toEqual([
    expect.stringContaining('billing, shop, shop-worker name different databases in DATABASE_URL'),
  ]);
  expect(checkWorkspace(join(root, 'shop'), ['./start.sh'], {}, true)).toEqual([]);
});

test.for([
  ['turbo dev', true],
  ['npm run all', true],
  ['pnpm -r --parallel run dev', true],
  ['npm run dev --workspaces', true],
  ['nx run-many -t dev', true],
  ['turbo run dev --filter=@shop/billing --filter=./shop', true],
  ['concurrently "npm -w shop run dev" "npm -w billing run dev"', true],
  ['turbo dev --filter=shop', false],
  ['turbo run shop#dev', false],
  ['pnpm -r --filter shop dev', false],
  ['npm -w shop run dev', false],
  ['turbo migrate', false],
  ['turbo own', false],
  ['tsc -b shop billing', false],
  ['psql', false],
] as const)('with packages of two databases, %s is refused: %s', ([command, isRefused]) => {
  const scripts = { dev: 'node app.ts', own: 'npm run apart', apart: 'sendonce dev -- node app.ts' };
  const root = folderWith({
    'package.json': { workspaces: ['*'], scripts: { all: 'turbo run dev' } },
    'shop/package.json': { name: 'shop', scripts: { ...scripts, migrate: 'node migrate.ts' } },
    'billing/package.json': { name: '@shop/billing', scripts },
  });
  for (const name of ['shop', 'billing']) writeFileSync(join(root, name, '.env'), `DATABASE_URL=postgres://db/${name}`);
  const check = () => checkWorkspace(root, command.split(' '), {}, true);
  if (isRefused) expect(check).toThrow(/billing, shop name different databases.*own script, or add --database/);
  else expect(check).not.toThrow();
  expect(checkWorkspace(root, command.split(' '), {}, false)).toEqual([]);
});

const used = {
  identity: '1/shop',
  serverStart: 'today',
  adoption: '1/shop@copy:5432',
  hasTables: true,
  clusterIds: ['memory-1'],
};

test('adopting a copy does not adopt its original, and what release 0.12 has adopted stays adopted', () => {
  const original = { ...used, adoption: '1/shop@production:5432' };
  expect(wasAdopted(used, ['1/shop'])).toBe(true);
  expect([used, original].map((each) => wasAdopted(each, ['1/shop', used.adoption]))).toEqual([true, false]);
  expect(wasAdopted(used, ['1/shop_old', '2/shop@copy:5432'])).toBe(false);
});

test('an unmapped database address is refused, and each advised remedy works', () => {
  const sources = [{}, { DB_HOST: 'db', DB_PASSWORD: 'hunter2' }];
  const check =
    (...pairs: string[]) =>
    () =>
      refuseUnmapped(sources, aliasesOf(pairs), false);
  expect(check()).toThrow(
    /^(?!.*hunter2).*Add --env DB_HOST=PGHOST --env DB_PASSWORD=PGPASSWORD\..*--env DB_HOST=keep/,
  );
  expect(check('DB_HOST=PGHOST', 'DB_PASSWORD=PGPASSWORD')).not.toThrow();
  expect(check('DB_HOST=keep')).not.toThrow();
});

test('Turborepo’s strict mode is refused in the command and in the scripts that it runs, and nowhere else', () => {
  const scripts = { dev: 'sendonce dev -- npm run all', all: 'turbo dev --env-mode strict', start: 'npm start' };
  const check = (command: string) => () => refuseStrictTurbo(command.split(' '), scripts);
  for (const command of ['npx turbo dev --env-mode=strict', 'pnpm dev', 'node --run all'])
    expect(check(command)).toThrow('Remove that flag');
  for (const command of ['turbo dev', 'turbo all --env-mode=loose', 'npm start', 'node main.js --env-mode=strict'])
    expect(check(command)).not.toThrow();
});

test('a database with tables needs adopting, which does not help while a real cluster uses it', () => {
  expect(() => checkGiven({ ...used, hasTables: false, clusterIds: [] }, false)).not.toThrow();
  expect(() => checkGiven(used, false)).toThrow('--adopt once');
  expect(() => checkGiven(used, true)).not.toThrow();
  expect(() => checkGiven({ ...used, clusterIds: ['memory-1', 'MkU3'] }, true)).toThrow('Kafka cluster MkU3');
});

function refusalOf(flags: DevFlags): Promise<string> {
  // Nothing could start with this folder.
  const environment = { XDG_STATE_HOME: '/dev/null' };
  const surroundings = {
    environment,
    stdout: new PassThrough(),
    stderr: new PassThrough(),
    interrupt: AbortSignal.abort(),
  };
  return dev([], flags, surroundings).then(String, ({ code, message }) => `${code}: ${message}`);
}

test.for([
  [{ env: ['DB_PASSWORD=hunter2'] }, '--env must map'],
  [{ env: ['SENDONCE_DEV=PGHOST'] }, '--env must map'],
  [{ postgres: 'hunter2@localhost' }, '--postgres must be a URL'],
  [{ adopt: true }, '--adopt needs --postgres'],
  [{ database: 'a"b' }, '--database must be a name'],
  [{ postgres: false }, 'Cannot keep the development data'],
] as const)('%j is refused, without quoting a secret', async ([flags, message]) => {
  const refusal = await refusalOf(flags);
  expect(refusal).toContain(`CONFIG: ${message}`);
  expect(refusal).not.toContain('hunter2');
});

test('on Windows, the error names what works there', async () => {
  const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
  const refusal = refusalOf({});
  platform.mockRestore();
  expect(await refusal).toMatch(/does not run on Windows.*WSL/);
});

test('a family has the descendants in its group, and no process that has inherited an ID', () => {
  const listed = (pid: number, parent: number, group = 1) => ({ pid, parent, group, start: 'now', foregroundGroup: 1 });
  const all = [listed(4, 3), listed(2, 1), listed(3, 2), listed(5, 3, 5), listed(6, 1), listed(7, 1)];
  const known = [
    { pid: 2, start: 'now' },
    { pid: 6, start: 'earlier' },
  ];
  expect(familyOf(known, all).map(({ pid }) => pid)).toEqual([2, 3, 4]);
});

test('a service is killed only after the 25 seconds that close() may take', async () => {
  const child = spawn('sleep', ['600']);
  onTestFinished(() => void [vi.restoreAllMocks(), child.kill()]);
  let nowMs = 0;
  const signalledAtMs: Record<string, number> = {};
  vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 5_000));
  vi.spyOn(process, 'kill').mockImplementation((_, name) => {
    signalledAtMs[name!] = nowMs;
    return true;
  });
  await endProcesses(listProcesses().filter(({ pid }) => pid === child.pid));
  expect(signalledAtMs.SIGKILL! - signalledAtMs.SIGTERM!).toBeGreaterThan(25_000);
});

test.skipIf(listWithPs().length === 0)('ps, which macOS needs, lists a process as this system’s own list does', () => {
  const child = spawn('sleep', ['600']);
  onTestFinished(() => void child.kill());
  const [own, ps] = [listProcesses(), listWithPs()].map((all) => all.find(({ pid }) => pid === child.pid));
  expect(ps).toEqual({ ...own, parent: process.pid, start: expect.stringMatching(/\d:\d\d:\d\d/) });
});
