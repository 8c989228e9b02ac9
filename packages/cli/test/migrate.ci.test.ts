import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { type Client, type ClientOptions, createClient } from '@sendonce/client';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Pool } from 'pg';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { doctor, sendonce } from './command.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.close());

function connect(url: string): Pool {
  const pool = new Pool({ connectionString: url });
  onTestFinished(() => pool.end());
  return pool;
}

/** A database whose owner is no superuser, and a role without privileges, not even those that PUBLIC has by default. */
async function setUp() {
  const name = `m_${randomUUID().slice(0, 8)}`;
  const role = `App"${name}`;
  const quoted = `"App""${name}"`;
  const admin = connect(postgres.url);
  await admin.query(`CREATE ROLE ${name} LOGIN; CREATE ROLE ${quoted} LOGIN`);
  await admin.query(`CREATE DATABASE ${name} OWNER ${name}`);
  const urlOf = (username: string) => Object.assign(new URL(postgres.url), { username, pathname: `/${name}` }).href;
  const owner = connect(urlOf(name));
  await owner.query(`ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
    CREATE TABLE invoices (id text); GRANT INSERT ON invoices TO ${quoted}`);
  const migrate = (args = '', user = name) => sendonce(`migrate ${args}`.trim(), { DATABASE_URL: urlOf(user) });
  return { name, role, quoted, owner, app: connect(urlOf(role)), appUrl: urlOf(role), migrate };
}
type Setup = Awaited<ReturnType<typeof setUp>>;

async function start(pool: Pool, options: ClientOptions<Pool, undefined> = {}) {
  const warnings: string[] = [];
  const logger = ({ level, message }: { level: string; message: string }) =>
    void (level === 'warn' && warnings.push(message));
  const kafka = createMemoryCluster({ topics: { orders: {}, invoices: {} } });
  const client: Client = await createClient({ kafka, logger, ...options, postgres: pool });
  onTestFinished(() => client.close({ timeoutMs: 1_000 }));
  return { client, kafka, warnings };
}

/** Publishes, relays and consumes in every epoch of a key rotation. */
async function expectServiceToWork({ owner, app }: Setup, schema: string): Promise<void> {
  const { client, kafka, warnings } = await start(app, { schema });
  const operations = new Set<string>();
  await client.consume({
    groupId: 'billing',
    topics: ['orders'],
    dedup: {
      keepResult: true,
      hooks: { onStoreOperation: ({ operation }) => void operations.add(operation) },
    },
    async handle({ value }, { client: sql, publish }) {
      await sql.query('INSERT INTO invoices VALUES ($1)', [String(value)]);
      await publish({ topic: 'invoices', value });
      return 'booked';
    },
  });
  const store = postgresStore({ pool: app, table: `${schema}.sendonce_dedup` });
  const steps: string[] = [];
  for (const id of ['a', 'b', 'c', 'd']) {
    const event = { topic: 'orders', value: id, idempotencyKey: id };
    await client.transaction(({ publish }) => publish([event, event]));
    await client.idle();
    // The consumer's first event starts maintenance in the background, which must not take one of these steps.
    await expect.poll(() => operations.has('maintain'), { timeout: 30_000 }).toBe(true);
    if (id === 'a') await owner.query(`UPDATE ${schema}.sendonce_dedup_state SET rotated_at = '2000-01-01'`);
    steps.push(await store.maintain());
  }
  expect(steps).toEqual(['overlap-begun', 'advanced', 'cleared', 'none']);
  expect((await owner.query('SELECT id FROM invoices ORDER BY id')).rows.map(({ id }) => id).join('')).toBe('abcd');
  expect(kafka.records('invoices')).toHaveLength(4);
  expect(await client.outbox!.retry()).toBe(0);
  await client.close();
  expect(warnings).toEqual([]);
}

const manualGrants = /```sql\n(GRANT[^`]*)```/.exec(
  readFileSync(`${import.meta.dirname}/../../../docs/reference/permissions.md`, 'utf8'),
)![1]!;

test.each<[string, string, (setup: Setup) => Promise<unknown>]>([
  [
    '--grant',
    'sendonce',
    async ({ migrate, role }) => expect(await migrate(`--grant ${role}`)).toMatchObject({ code: 0, err: '' }),
  ],
  [
    'the output of --sql, run twice',
    'staging',
    async ({ owner, role }) => {
      const { out } = await sendonce(`migrate --sql --schema staging --grant ${role}`);
      for (const _ of [1, 2]) await owner.query(out);
    },
  ],
  [
    'the grants in the manual',
    'sendonce',
    async ({ migrate, owner, quoted }) => {
      await migrate();
      await owner.query(manualGrants.replaceAll('TO app', `TO ${quoted}`));
    },
  ],
])('a restricted role publishes, relays, consumes and rotates keys after %s', async (_, schema, install) => {
  const setup = await setUp();
  const { migrate, role, owner } = setup;
  const check = () => migrate(`--check --schema ${schema} --grant ${role}`, role);
  expect(await check()).toMatchObject({ code: 1, out: expect.stringContaining('sendonce_outbox: not installed') });
  await install(setup);
  expect(await check()).toMatchObject({ code: 0 });
  await expectServiceToWork(setup, schema);
  expect((await owner.query("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")).rows).toEqual([
    { tablename: 'invoices' },
  ]);
});

test('--check names pending migrations, dropped objects and missing privileges, and only the owner fixes them', async () => {
  const { migrate, role, quoted, owner } = await setUp();
  await migrate(`--grant ${role}`);
  await owner.query(`REVOKE TRUNCATE ON sendonce.sendonce_dedup_keys_1 FROM ${quoted};
    REVOKE USAGE ON sendonce.sendonce_outbox_commit_seq FROM ${quoted}`);
  const lacking = ['TRUNCATE on sendonce.sendonce_dedup_keys_1', 'USAGE on sendonce.sendonce_outbox_commit_seq'];
  for (const args of [`--check --grant ${role}`, `--grant ${role}`]) {
    const { code, out } = await migrate(`${args} --json`, role);
    expect([code, JSON.parse(out).missingPrivileges]).toEqual([1, lacking]);
  }
  await owner.query(
    'DELETE FROM sendonce.sendonce_outbox_versions WHERE version >= 3; DROP VIEW sendonce.sendonce_dedup_keys',
  );
  expect(await migrate('--check')).toMatchObject({
    code: 1,
    out: expect.stringMatching(/version 2 of \d.*missing view/s),
  });
  expect(await migrate(`--grant ${role}`)).toMatchObject({ code: 0 });
});

test('doctor misses the privileges for delayed events and calls, and --grant gives them', async () => {
  const { migrate, role, quoted, owner, appUrl } = await setUp();
  await migrate(`--grant ${role}`);
  await owner.query(
    `REVOKE ALL ON sendonce.sendonce_outbox_v4_delayed, sendonce.sendonce_dedup_v7_calls FROM ${quoted}`,
  );
  expect((await doctor(`--postgres ${appUrl}`)).out).toMatch(
    /SELECT on sendonce.sendonce_outbox_v4_delayed.*SELECT on sendonce.sendonce_dedup_v7_calls/,
  );
  await migrate(`--grant ${role}`);
  expect((await doctor(`--postgres ${appUrl}`)).statuses).toMatchObject({ 'postgres.privileges': 'ok' });
});

test('a missing privilege is reported as that, at start and by the commands', async () => {
  const { name, migrate, role, quoted, owner, app, appUrl } = await setUp();
  const privilege = expect.stringMatching(/privilege.*migrate --grant ROLE/);
  const refusal = { message: privilege, retriable: false };
  await migrate();
  for (const grant of [
    '',
    `GRANT USAGE ON SCHEMA sendonce TO ${quoted}`,
    `GRANT SELECT ON sendonce.sendonce_outbox_versions TO ${quoted}`,
  ]) {
    await owner.query(grant);
    await expect(start(app)).rejects.toMatchObject(refusal);
    const { client } = await start(app, { migrate: false, relay: false });
    await expect(client.consume({ groupId: 'billing', topics: ['orders'], handle() {} })).rejects.toMatchObject(
      refusal,
    );
    expect(await migrate('--check', role)).toMatchObject({ code: 1, err: privilege });
    expect((await doctor(`--postgres ${appUrl}`)).out).toEqual(privilege);
  }
  await owner.query(`REVOKE CONNECT ON DATABASE ${name} FROM PUBLIC`);
  await expect(start(connect(appUrl))).rejects.toMatchObject({
    code: 'STORE_SETUP',
    message: expect.stringContaining('CONNECT'),
    retriable: false,
  });
});

test('tables in public stay in use, and --outbox-only creates no key tables', async () => {
  const { migrate, owner } = await setUp();
  await migrate('--schema public --outbox-only');
  await expect(owner.query((await sendonce('migrate --sql')).out)).rejects.toThrow(
    '--outbox-table public.sendonce_outbox',
  );
  expect(await migrate('--outbox-only')).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^public.sendonce_outbox: .*\n$/),
  });
  expect((await owner.query("SELECT FROM pg_class WHERE relname LIKE 'sendonce_dedup%'")).rowCount).toBe(0);
});

test.each(['--sql --check', '--sql --grant a\nb', '--sql --schema a;b', '--sql --keys-table a;b', ''])(
  'migrate %j is refused',
  async (args) => {
    expect(await sendonce(`migrate ${args}`.trim())).toMatchObject({ code: 2, out: '' });
  },
);
