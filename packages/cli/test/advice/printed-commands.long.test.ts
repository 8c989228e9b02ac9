/**
 * Runs the commands that are printed as advice, exactly as a shell would read them. The service is reached only through flags, and the
 * environment names another database, which the advice must leave alone.
 */
import { execFileSync } from 'node:child_process';
import { createClient, UnprocessableError } from '@sendonce/client';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Finding } from '../../src/doctor/finding.ts';
import type { Status } from '../../src/reports/status.ts';
import { createDatabase, logger, sendonce } from '../command.testkit.ts';
import { writeConfig } from '../config.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres({ settings: { fsync: 'on' } });
});
afterAll(() => postgres?.close());

const pollOptions = { timeout: 60_000, interval: 200 };
let databases = 0;
const newDatabase = () => createDatabase(postgres, `advice_${++databases}`);

/** Returns the arguments of the first command in `text` that contains `name`. */
function adviceIn(text: string, name: string, env = {}): string[] {
  const printed = Array.from(
    text.matchAll(/"sendonce ([^"]+)"|(?:-> |: |npx )sendonce ([^,\n]+)/g),
    ([, a, b]) => a ?? b!,
  );
  const command = printed.find((each) => each.includes(name));
  if (command === undefined) throw new Error(`No "sendonce ${name}" is advised in:\n${text}`);
  return execFileSync('sh', ['-c', `printf '%s\\n' ${command}`], { encoding: 'utf8', env: { ...process.env, ...env } })
    .trimEnd()
    .split('\n');
}

async function start(tables = '--schema shop') {
  const kafka = createMemoryCluster({
    profile: 'kafka-4',
    topics: { orders: { maxMessageBytes: 1_000 }, 'billing.dlq': {} },
  });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  const [{ url, pool }, other] = [await newDatabase(), await newDatabase()];
  const environment = { DATABASE_URL: other.url };
  const run = (args: string | string[], interrupt?: AbortSignal) => sendonce(args, { ...environment }, interrupt);
  const inDatabase = `--postgres ${url} ${tables}`;
  const brokers = `--brokers ${address.brokers.join()}`;
  const everywhere = `${inDatabase} ${brokers}`;
  return {
    ...{ kafka, url, pool, other, run, inDatabase, brokers, everywhere },
    status: async (): Promise<Status> => JSON.parse((await run(`status --json ${everywhere}`)).out),
    /** Runs the advice with the owner filled in. It must succeed without a warning and leave the other database empty. */
    async follow(text: string, name: string, exitCode = 0): Promise<string> {
      const { code, out, err } = await run(adviceIn(text.replaceAll('//OWNER@', '//postgres@'), name));
      expect({ code, err: err.replace(/.*\.\.\.\n/g, '') }, out).toEqual({ code: exitCode, err: '' });
      const { rows } = await other.pool.query(`SELECT FROM pg_class WHERE relname LIKE 'sendonce%'`);
      expect(rows).toEqual([]);
      return out;
    },
    async findings(args: string, check: string): Promise<Finding[]> {
      const { findings } = JSON.parse((await run(`doctor --json ${args}`)).out);
      return findings.filter((each: Finding) => each.check === check);
    },
    async serve(options: object = {}) {
      const client = await createClient({ kafka, postgres: pool, schema: 'shop', logger, ...options });
      onTestFinished(() => client.close());
      return client;
    },
  };
}

test.each(['--schema shop', '--outbox-table public.events --keys-table public.keys'])(
  'with %s, the advice of doctor and of migrate --check creates the tables that were checked',
  async (tables) => {
    const { pool, run, follow, findings, inDatabase } = await start(tables);
    await follow((await findings(inDatabase, 'postgres.migrations'))[0]!.remedy!, 'migrate');
    expect(await findings(inDatabase, 'postgres.migrations')).toMatchObject([{ status: 'ok' }]);
    expect((await pool.query(`SELECT FROM pg_namespace WHERE nspname = 'sendonce'`)).rows).toEqual([]);

    const role = `it's ${databases}`;
    await pool.query(`CREATE ROLE "${role}"`);
    const check = [...`migrate --check ${inDatabase} --keep-sent 90min --grant`.split(' '), role];
    await follow((await run(check)).out, 'migrate');
    expect(await run(check)).toMatchObject({ code: 0, out: expect.stringContaining('kept for 1h 30m') });
  },
);

test('the advice of doctor grants what the role lacks, once it is run as the owner', async () => {
  const { pool, run, follow, findings, inDatabase } = await start();
  await run(`migrate ${inDatabase}`);
  await pool.query('CREATE ROLE service LOGIN');
  const asService = (text: string) => text.replace('postgres@', 'service@');
  const [{ remedy }] = (await findings(asService(inDatabase), 'postgres.privileges')) as [Finding];
  expect(remedy).not.toContain('service@');
  await follow(remedy!, 'migrate');
  expect(await findings(asService(inDatabase), 'postgres.privileges')).toMatchObject([{ status: 'ok' }]);
});

test('the advice keeps --env-file and --config, and sets the time that the options keep sent events for', async () => {
  const { url, run, follow } = await start();
  const envFile = writeConfig('.env', 'SHOP=1');
  const config = writeConfig('shop.mjs', `export default { schema: 'shop', outbox: { keepSentMs: 90_500 } };`);
  await run(`migrate --postgres ${url} --schema shop`);
  const doctor = `--env-file ${envFile} --config ${config} doctor --strict --postgres ${url}`;
  const { code, out } = await run(doctor);
  expect([code, adviceIn(out, 'migrate').join(' ')]).toEqual([
    1,
    `--env-file ${envFile} migrate --keep-sent 90.5s --postgres ${url.replace('postgres@', 'OWNER@')} --config ${config}`,
  ]);
  await follow(out, 'migrate');
  expect(await run(doctor)).toMatchObject({ code: 0 });
});

test('for a service with Redis, the advice of doctor mends all that it finds about the tables', async () => {
  const { url, follow, findings } = await start();
  const redis = `import { Redis } from 'ioredis'; export default { redis: new Redis({ lazyConnect: true, path: import.meta.filename }) };`;
  const flags = `--config ${writeConfig('redis.mjs', redis)} --postgres ${url}`;
  await follow((await findings(flags, 'postgres.migrations'))[0]!.remedy!, 'migrate');
  expect(await findings(flags, 'postgres.migrations')).toMatchObject([{ status: 'ok' }]);
});

test('the advice to migrate a subscriber has the schema, and not the publisher’s URL', async () => {
  const { pool, run, follow, findings, inDatabase } = await start();
  await pool.query('CREATE PUBLICATION warehouse FOR ALL TABLES');
  const advice = '"sendonce migrate --postgres URL --schema shop" on each subscriber';
  expect((await run(`migrate ${inDatabase}`)).out).toContain(advice);
  const [{ remedy }] = (await findings(inDatabase, 'postgres.publications')) as [Finding];
  expect(remedy).toContain(advice);
  const { url } = await newDatabase();
  await follow(remedy!.replace('--postgres URL', `--postgres ${url}`), 'migrate');
  expect(await run(`migrate --check --postgres ${url} --schema shop`)).toMatchObject({ code: 0 });
});

test('the advice names no password, and does not fall back on the database of the environment', async () => {
  const { url, other, run } = await start();
  const { out } = await run(`doctor --postgres ${url.replace('postgres@', 'postgres:hunter2@')}`);
  expect(out).not.toContain('hunter2');
  expect(adviceIn(out, 'migrate')).toEqual(['migrate', '--postgres', url.replace('postgres@', 'OWNER:PASSWORD@')]);
  expect(await run(adviceIn(out, 'migrate'))).toMatchObject({ code: 1 });
  expect((await other.pool.query(`SELECT FROM pg_namespace WHERE nspname = 'sendonce'`)).rows).toEqual([]);
});

test('other advice has a placeholder for each secret, and still names the database', async () => {
  const { url, run, serve, brokers } = await start();
  await (await serve({ relay: false })).publish({ topic: 'orders', value: 'waiting' });
  for (const secret of [url.replace('postgres@', 'postgres:hunter2@'), `${url}?password=hunter2`]) {
    const { out } = await run(`status ${brokers} --schema shop --postgres ${secret}`);
    expect(out).not.toMatch(/hunter2|\*\*\*/);
    expect(adviceIn(out, 'relay')).toContain(url.replace('postgres@', 'postgres:PASSWORD@'));
  }
});

test.each(['postgres', 'config'])(
  'if --%s has the service’s role, the advice migrates as the owner in DATABASE_URL',
  async (flag) => {
    const { url, pool } = await start();
    await pool.query(`CREATE ROLE by_${flag} LOGIN`);
    const service = url.replace('postgres@', `by_${flag}@`);
    const module = `import pg from 'pg'; export default { postgres: new pg.Pool({ connectionString: '${service}' }) };`;
    const flags = `--schema shop --${flag} ${flag === 'config' ? writeConfig('service.mjs', module) : service}`;
    const environment = { DATABASE_URL: url };
    const { out } = await sendonce(`doctor ${flags}`, environment);
    expect(await sendonce(adviceIn(out, 'migrate', environment), environment)).toMatchObject({ code: 0 });
    expect(await sendonce('migrate --check --schema shop', environment)).toMatchObject({ code: 0 });
  },
);

test('doctor checks each database by name, and its advice migrates the one that needs it', async () => {
  const { url, run, follow, findings } = await start();
  const ready = (await newDatabase()).url;
  await run(`migrate --postgres ${ready}`);
  const both = `--postgres ${url} --postgres ${ready}`;
  expect(await findings(both, 'postgres.migrations')).toMatchObject([
    { status: 'failed', database: url.split('@')[1] },
    { status: 'ok', database: ready.split('@')[1] },
  ]);
  const { code, out, err } = await run(`doctor ${both}`);
  expect([code, err]).toEqual([1, '']);
  expect(out).toMatch(new RegExp(`^failed +postgres.migrations +In ${url.split('@')[1]}: `, 'm'));
  expect(await run(`doctor --postgres ${ready} --postgres ${url}`)).toMatchObject({ code: 1 });
  await follow(out, 'migrate');
  expect(await run(`doctor --strict ${both}`)).toMatchObject({ code: 0 });

  const mistyped = await run(`doctor --postgres user:hunter2@host --postgres ${ready}`);
  expect(mistyped).toMatchObject({
    code: 1,
    out: expect.stringMatching(/^failed +postgres.connection .*must be a URL/m),
  });
  expect(mistyped.out).not.toContain('hunter2');
});

test('the printed script grants the table of kept events if there is one, whatever the role is called', async () => {
  const { pool, run, inDatabase } = await start();
  for (const [role, keeping] of [
    ['before', ''],
    ['$kept$', ' --keep-sent 1d'],
  ]) {
    await run(`migrate ${inDatabase}${keeping}`);
    await pool.query(`CREATE ROLE "${role}"`);
    await pool.query((await run(`migrate --sql --schema shop --grant ${role}`)).out);
    expect(await run(`migrate --check ${inDatabase} --grant ${role}`)).toMatchObject({ code: 0 });
  }
});

test('the advice of outbox verify restores the trigger that keeps sent events', async () => {
  const { pool, run, follow, inDatabase, everywhere } = await start();
  await run(`migrate ${inDatabase} --keep-sent 1d`);
  await pool.query('ALTER TABLE shop.sendonce_outbox DISABLE TRIGGER sendonce_outbox_v5_keep');
  await follow((await run(`outbox verify ${everywhere}`)).out, 'migrate');
  expect(await run(`migrate --check ${inDatabase} --keep-sent 1d`)).toMatchObject({ code: 0 });
});

test('among several databases, the advice of status starts a relay for the one that has none', async () => {
  const { kafka, run, serve, other, everywhere } = await start();
  await (await serve({ relay: false })).publish({ topic: 'orders', value: 'waiting' });
  const { out } = await run(`status ${everywhere} --postgres ${other.url}`);
  const stop = new AbortController();
  const relay = run(adviceIn(out, 'relay'), stop.signal);
  onTestFinished(() => stop.abort());
  await expect.poll(() => kafka.records('orders'), pollOptions).toHaveLength(1);
  stop.abort();
  expect(await relay).toMatchObject({ code: 0, err: '' });
});

test('the advice of status, doctor and find leads to a failed row, and retries or discards it', async () => {
  const { kafka, run, serve, follow, status, other, everywhere } = await start();
  const client = await serve();
  await client.publish(['x'.repeat(5_000), 'second'].map((value) => ({ topic: 'orders', key: 'ann', value })));
  const isFailed = { outboxes: [{ failedRows: 1 }] };
  await expect.poll(status, pollOptions).toMatchObject(isFailed);
  const several = `${everywhere} --postgres ${other.url}`;
  const found = (await run(`find ann ${several}`)).out;
  expect(await follow(found, 'outbox retry')).toBe('The relay will send 1 row again.\n');
  await expect.poll(status, pollOptions).toMatchObject(isFailed);

  expect(await follow((await run(`doctor ${several}`)).out, 'outbox status')).toContain('1 failed');
  const listing = await follow((await run(`status ${several}`)).out, 'outbox status');
  const advice = listing.replaceAll(' ID ', ` ${/^(\d+) +orders/m.exec(listing)![1]} `);
  await follow(advice, 'outbox retry');
  await expect.poll(status, pollOptions).toMatchObject(isFailed);
  await follow(advice, 'outbox discard');
  await expect.poll(status, pollOptions).toMatchObject({ problems: [], outboxes: [{ backlog: 0 }] });
  expect(kafka.records('orders').map(({ value }) => String(value))).toEqual(['second']);
});

test('the advice of status and find lists a dead letter and replays it', async () => {
  const { run, serve, status, everywhere } = await start();
  const client = await serve();
  let runs = 0;
  await client.consume({
    ...{ groupId: 'the shop’s billing', topics: ['orders'], deadLetterTopic: 'billing.dlq' },
    handle() {
      if (++runs === 1) throw new UnprocessableError('No tax rate');
    },
  });
  await client.publish({ topic: 'orders', key: 'ann', value: 'order' });
  await expect.poll(status, pollOptions).toMatchObject({ deadLetters: [{ count: 1 }] });
  const listing = await run(adviceIn((await run(`status ${everywhere}`)).out, 'dead-letters list'));
  expect(listing).toMatchObject({ code: 0, out: expect.stringContaining('No tax rate') });
  expect(await run(adviceIn((await run(`find ann ${everywhere}`)).out, 'dead-letters replay'))).toMatchObject({
    code: 0,
  });
  await expect.poll(() => runs, pollOptions).toBe(2);
  await expect.poll(status, pollOptions).toMatchObject({ problems: [] });
});

test('the advice of status leads to waiting keys, and its skip sees the calls in the service’s tables', async () => {
  const { run, serve, follow, status, everywhere } = await start();
  const client = await serve();
  const groupId = "ann's, billing";
  const consumer = await client.consume({
    ...{ groupId, topics: ['orders'], holdKeys: true, commitIntervalMs: 10 },
    async handle({ offset }, { call }) {
      if (offset === 0n) await call('charge', async () => 'paid');
      throw new Error('No tax rate');
    },
  });
  await client.publish(
    Array.from({ length: 11 }, (_, index) => ({ topic: 'orders', key: `k${index}`, value: 'order' })),
  );
  await expect.poll(async () => (await status()).groups[0]?.waitingKeys, pollOptions).toHaveLength(11);
  const { out } = await run(`status ${everywhere}`);
  expect(await follow(out, 'lag')).toContain('11 waiting keys');
  expect(await follow(out, 'find')).toContain('call "charge"');
  expect(await follow(out, 'skip', 2)).toContain('does not undo its call "charge"');
  expect(await run([...adviceIn(out, 'skip'), '--force'])).toMatchObject({ code: 0 });
  expect((await status()).groups[0]?.waitingKeys).toHaveLength(10);
  await consumer.close();
});

test('the preview of a rewind counts a skipped event apart, which a consumer with holdKeys then does not run', async () => {
  const { run, serve, follow, status, everywhere } = await start();
  const client = await serve();
  const handled: string[] = [];
  const consume = (isFixed: boolean) =>
    client.consume({
      ...{
        groupId: 'billing',
        topics: ['orders'],
        holdKeys: true,
        commitIntervalMs: 10,
        deadLetterTopic: 'billing.dlq',
      },
      handle({ value }) {
        if (!isFixed && String(value) === 'skipped') throw new Error('A bug');
        if (!isFixed && String(value) === 'invalid') throw new UnprocessableError('Another bug');
        handled.push(String(value));
      },
    });
  const broken = await consume(false);
  await client.publish(['skipped', 'invalid', 'good'].map((value) => ({ topic: 'orders', key: 'ann', value })));
  await expect.poll(status, pollOptions).toMatchObject({ groups: [{ waitingKeys: [{ key: 'ann' }] }] });
  await follow((await run(`find orders:0:0 ${everywhere}`)).out, 'skip');
  await client.idle();
  await broken.close();

  const rewind = `rewind billing --since 1h ${everywhere}`;
  expect(JSON.parse((await run(`${rewind} --json`)).out)).toMatchObject({ events: 1, withoutKey: 2, givenUp: 1 });
  const { out } = await run(rewind);
  expect(out).toMatch(
    /^1 event that an operator gave up will run only if .* not set holdKeys.*\nUp to 1 event without/m,
  );
  await follow(out, 'rewind');
  await consume(true);
  await client.idle();
  expect(handled).toEqual(['good', 'invalid']);
});
