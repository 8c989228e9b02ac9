/** The test bed touches no data that it has not created, and leaves nothing behind. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { PGlite } from '@electric-sql/pglite';
import { createClient } from '@sendonce/client';
import { startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Client, Pool } from 'pg';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { createTestBed } from '../src/index.ts';

const server = await startPostgres({ own: true });
const urlWith = (url: string, parts: Partial<URL>): string => Object.assign(new URL(url), parts).href;
const development = urlWith(server.url, { pathname: 'development' });
const pooler = urlWith(await server.startPgBouncer(), { pathname: 'development' });
const creator = urlWith(development, { username: 'creator' });
const patiently = { timeout: 60_000, interval: 50 };
const topics = { orders: {} };

async function rowsOf(url: string, sql: string): Promise<Record<string, unknown>[]> {
  const client = new Client(url);
  await client.connect();
  return [await client.query(sql).finally(() => client.end())].flat().at(-1)!.rows;
}

const databases = async () =>
  (await rowsOf(server.url, "SELECT datname FROM pg_database WHERE datname ~ 'sendonce' ORDER BY 1")).map(
    ({ datname }) => datname,
  );
const nameOf = (url: string): string => new URL(url).pathname.slice(1);

/** The developer's relations and settings, their orders, and an event that waits in their outbox. */
const developmentData = () =>
  rowsOf(
    development,
    `SELECT (SELECT array_agg(oid ORDER BY oid) FROM pg_class) relations, (SELECT json_agg(o) FROM orders o) orders,
      (SELECT json_agg(o) FROM sendonce.sendonce_outbox o) outbox, current_setting('lock_timeout') setting`,
  );
let before: unknown;

beforeAll(async () => {
  for (const sql of ['DATABASE development', 'ROLE creator LOGIN CREATEDB', 'ROLE reader LOGIN'])
    await rowsOf(server.url, `CREATE ${sql}`);
  const postgres = new Pool({ connectionString: development });
  await postgres.query("CREATE TABLE orders AS SELECT 'precious' id");
  const sendonce = await createClient({ kafka: false, postgres });
  await sendonce.publish({ topic: 'orders', value: 'waiting' });
  await sendonce.close().then(() => postgres.end());
  before = await developmentData();
});
afterEach(async () => {
  expect(await developmentData()).toEqual(before);
  expect(await databases()).toEqual([]);
});
afterAll(() => server.close());

/** Starts a run whose table has the name of the developer's. `test` handles an event, and returns the table's rows. */
async function startRun(postgres: string) {
  const bed = createTestBed({ topics, postgres });
  const pool = await bed.database();
  await pool.query("CREATE TABLE orders AS SELECT 'seed' id");
  const test = async (value: string) => {
    await bed.reset();
    const sendonce = await bed.client({ postgres: pool });
    await sendonce.consume({
      groupId: 'g',
      topics: ['orders'],
      handle: (message, { client }) => client.query('INSERT INTO orders VALUES ($1)', [String(message.value)]),
    });
    await sendonce.publish({ topic: 'orders', value, idempotencyKey: 'same' });
    await bed.idle();
    return (await pool.query('TABLE orders')).rows.map(({ id }) => id);
  };
  return { bed, pool, test };
}

/** Starts a run in a process group of its own, and resolves when it has a database. */
async function startProcess(env: NodeJS.ProcessEnv) {
  const args = ['--conditions=@sendonce/source', join(import.meta.dirname, 'waiting-program.ts')];
  const child = spawn(process.execPath, args, {
    env: { ...process.env, ...env },
    stdio: ['pipe', 'pipe', 'inherit'],
    detached: true,
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const [url] = (await once(createInterface(child.stdout), 'line')) as [string];
  const kill = (signal: NodeJS.Signals = 'SIGKILL') =>
    Promise.all([once(child, 'exit'), process.kill(-child.pid!, signal)]);
  return { url, kill };
}

const untilUnused = (url: string) =>
  vi.waitFor(async () => {
    expect(await rowsOf(server.url, `SELECT FROM pg_stat_activity WHERE datname = '${nameOf(url)}'`)).toEqual([]);
  }, patiently);

const runAt = (postgres: string) => {
  const bed = createTestBed({ postgres });
  return bed.database().then(bed.close);
};

describe.each([
  ["a URL that names a developer's database", development],
  ['a URL that names it in its parameters too', `${development}?dbname=development&database=development`],
  ['a role with only CREATEDB', creator],
  ['PgBouncer in transaction mode', pooler],
])('at %s', (_, url) => {
  test("two runs at once see only their own rows, and one's reset and close spare the other", async () => {
    const [one, other] = await Promise.all([startRun(url), startRun(url)]);
    expect(one.pool.url).not.toContain('development');
    expect(await Promise.all([one.test('a'), other.test('b')])).toEqual([
      ['seed', 'a'],
      ['seed', 'b'],
    ]);
    const held = await other.pool.connect();
    await held.query("BEGIN; INSERT INTO orders VALUES ('open')");
    const own = await one.pool.connect();
    await own.query('BEGIN; DELETE FROM orders');
    expect(await one.test('c')).toEqual(['seed', 'c']);
    await one.bed.close();
    await held.query('COMMIT');
    expect((await held.query('TABLE orders')).rowCount).toBe(3);
    await other.bed.close();
  });
});

test("a reset and a close spare a developer's open transaction", async () => {
  const developer = new Client(development);
  await developer.connect();
  await developer.query('BEGIN; LOCK orders');
  const run = await startRun(development);
  await run.test('a');
  await run.test('b');
  await run.bed.close();
  await developer.query('COMMIT');
  await developer.end();
});

test('a role without CREATEDB, and a server that is down, get an error with the remedy and without the password', async () => {
  await expect(runAt(urlWith(development, { username: 'reader' }))).rejects.toThrow('ALTER ROLE … CREATEDB');
  const closing = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void closing.close());
  await once(closing, 'listening');
  const port = String((closing.address() as AddressInfo).port);
  const error = await runAt(urlWith(development, { port, password: 'hunter2' })).catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'CONFIG', message: expect.stringContaining('Start the server') });
  expect(error.message).not.toContain('hunter2');
});

test.each([
  ["leads every name to the developer's database", 'development', 'leads to the database "development"'],
  ['knows no new database', 'unknown', "give the server's direct URL"],
])('a pooler that %s is refused', async (_, target, message) => {
  const proxy = createServer((socket) =>
    socket.once('data', (startup) => {
      const body = Buffer.from(startup.toString('latin1', 4).replace(/sendonce_test_\w+/, target), 'latin1');
      const length = Buffer.alloc(4);
      length.writeInt32BE(body.length + 4);
      const upstream = connect(Number(new URL(server.url).port), '127.0.0.1');
      upstream.write(Buffer.concat([length, body]));
      for (const each of [socket, upstream]) each.on('error', () => {});
      socket.pipe(upstream).pipe(socket);
    }),
  ).listen(0, '127.0.0.1');
  onTestFinished(() => void proxy.close());
  await once(proxy, 'listening');
  const port = String((proxy.address() as AddressInfo).port);
  await expect(runAt(urlWith(development, { port }))).rejects.toThrow(message);
});

test("a client on a developer's pool is refused before it connects, also if the service creates it", async () => {
  const bed = createTestBed({ topics, postgres: development });
  const postgres = new Pool({ connectionString: development });
  const refusal = 'leads to the database "development", which this test bed has not created';
  await expect(bed.client({ postgres })).rejects.toThrow(refusal);
  await expect(bed.client({ postgres, kafka: false })).rejects.toThrow(refusal);
  await expect(bed.client({ postgres, kafka: createMemoryCluster() })).rejects.toThrow(refusal);
  await expect(createClient({ postgres, kafka: bed.kafka })).rejects.toThrow(refusal);
  expect(postgres.totalCount).toBe(0);
  const wrapper = { connect: () => postgres.connect(), query: (sql: string) => postgres.query(sql) };
  await expect(bed.client({ postgres: wrapper as Pool })).rejects.toThrow(refusal);
  await Promise.all([bed.close(), postgres.end()]);
});

test("a PGlite that keeps a developer's data in a folder is refused", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-pglite-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  class Stored extends PGlite {
    constructor() {
      super(folder);
    }
  }
  await expect(createTestBed({ postgres: Stored }).database()).rejects.toThrow('has a dataDir');
});

describe('after a run at a URL was killed', () => {
  test.each([
    ['as a superuser', development],
    ['with only CREATEDB', creator],
  ])('the next run removes its database, %s', async (_, BED_URL) => {
    const killed = await startProcess({ BED_URL });
    await killed.kill();
    await untilUnused(killed.url);
    expect(await databases()).toEqual([nameOf(killed.url)]);
    await Promise.all([runAt(BED_URL), runAt(BED_URL)]);
  });

  test('a database stays while its run lives without a connection, someone looks at it, or another role runs', async () => {
    const run = await startProcess({ BED_URL: pooler });
    const name = nameOf(run.url);
    await rowsOf(server.url, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '${name}'`);
    await untilUnused(run.url);
    await runAt(pooler);
    await run.kill();
    await runAt(creator);
    const viewer = new Client(urlWith(server.url, { pathname: name }));
    await viewer.connect();
    await runAt(development);
    await viewer.end();
    expect(await databases()).toEqual([name]);
    await untilUnused(run.url);
    await runAt(pooler);
  });

  test("similar names, and another machine's database of today, stay", async () => {
    const now = Math.floor(Date.now() / 1_000);
    const elsewhere = (seconds: number) => `sendonce_test_${'0'.repeat(12)}_1_${seconds}_00000000`;
    const old = elsewhere(now - 2 * 24 * 60 * 60);
    const staying = [`${old}_copy`, elsewhere(now), 'sendonce_test', 'sendonce_test_1a2b3c4d'];
    for (const name of [old, ...staying]) await rowsOf(server.url, `CREATE DATABASE ${name}`);
    await runAt(development);
    expect(await databases()).toEqual(staying.toSorted());
    for (const name of staying) await rowsOf(server.url, `DROP DATABASE ${name}`);
  });
});

describe("after a run on the bed's own server was killed", () => {
  function newTemporaryFolder(): string {
    const folder = mkdtempSync(join(tmpdir(), 'sendonce-killed-'));
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    chmodSync(folder, 0o755);
    return folder;
  }

  test.each(['SIGKILL', 'SIGINT'] as const)('by %s, no server or folder remains', async (signal) => {
    const TMPDIR = newTemporaryFolder();
    const run = await startProcess({ TMPDIR });
    expect(readdirSync(TMPDIR)).toHaveLength(1);
    await run.kill(signal);
    await vi.waitFor(() => expect(readdirSync(TMPDIR)).toEqual([]), patiently);
    await expect(rowsOf(run.url, 'SELECT')).rejects.toThrow('ECONNREFUSED');
  });

  test('together with its keeper and server, the next run removes that folder and no other', async () => {
    const TMPDIR = newTemporaryFolder();
    const killed = await startProcess({ TMPDIR });
    const [abandoned] = readdirSync(TMPDIR) as [string];
    const postmaster = Number.parseInt(readFileSync(join(TMPDIR, abandoned, 'data/postmaster.pid'), 'utf8'), 10);
    const keeper = Number(abandoned.split('_')[3]);
    process.kill(keeper, 'SIGKILL');
    process.kill(postmaster, 'SIGQUIT');
    await vi.waitFor(() => expect(() => process.kill(keeper, 0)).toThrow('ESRCH'), patiently);
    await killed.kill();
    mkdirSync(join(TMPDIR, 'sendonce_test_notes'));

    const runs = [await startProcess({ TMPDIR }), await startProcess({ TMPDIR })];
    expect(readdirSync(TMPDIR)).not.toContain(abandoned);
    expect(readdirSync(TMPDIR)).toHaveLength(3);
    await Promise.all(runs.map((each) => each.kill()));
    await vi.waitFor(() => expect(readdirSync(TMPDIR)).toEqual(['sendonce_test_notes']), patiently);
  });
});
