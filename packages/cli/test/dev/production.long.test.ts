/** Each workspace also fails its test if production's stand-in was contacted. */
import { join } from 'node:path';
import { createClient } from '@sendonce/client';
import { startPostgres } from '@sendonce/test-services/databases';
import { Pool } from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { createWorkspace, idle, node } from './workspace.testkit.ts';

const program = (code: string): string[] => [...node, '--input-type=module', '--eval', code];
const refusal = { code: 1, all: expect.stringMatching(/ConfigError]?: .*sendonce dev/) };

async function startOwnPostgres() {
  const postgres = await startPostgres({ own: true });
  const pool = new Pool({ connectionString: postgres.url });
  onTestFinished(() => pool.end().then(() => postgres.close()));
  return { url: postgres.url, pool, postgres };
}

test('URLs of the shell, the package and the workspace’s root are replaced, and dev prints their names but no password', async () => {
  const { dev, write, production } = await createWorkspace();
  write(
    '.env',
    `REPORTS_URL=postgres://app@${production.address}/reports?schema=billing\nREDIS_URL=redis://${production.address}`,
  );
  const terminal = dev(['--env', 'DB_PORT=PGPORT', '--', ...idle]);
  const { DATABASE_URL, SHOP_DB, REPORTS_URL, DB_PORT, PGPORT, PGPASSWORD, KAFKA_SSL } = await terminal.ready();
  expect([SHOP_DB, DB_PORT, KAFKA_SSL]).toEqual([DATABASE_URL, PGPORT, '']);
  expect(REPORTS_URL).toMatch(new RegExp(`:${PGPORT}/reports_\\w+\\?schema=billing$`));
  const reports = new Pool({ connectionString: REPORTS_URL });
  await reports.query('SELECT 1').finally(() => reports.end());

  const banner = terminal.all.replace(terminal.out, '');
  expect(banner).toMatch(
    /^Set +DATABASE_URL DB_PORT KAFKA_BROKERS .* REPORTS_URL SENDONCE_DEV SHOP_DB\nBlanked +KAFKA_SSL\n/m,
  );
  expect(banner).toMatch(/^Other settings are not redirected\..*\nRedis is not redirected: REDIS_URL\./m);
  expect(banner).not.toContain(PGPASSWORD);
});

test('the module of --config sees only development servers, and may create a client', async () => {
  const { dev, write } = await createWorkspace();
  write(
    'shop/connecting.mjs',
    `import { createClient } from '@sendonce/client';
    import pg from 'pg';
    process.loadEnvFile();
    await createClient({ postgres: new pg.Pool({ connectionString: process.env.SHOP_DB }) });
    export * from '../events.mjs';`,
  );
  expect((await dev(['--config', 'connecting.mjs', '--', 'true']).result()).code).toBe(0);
});

test('a broker in the code is refused, for a client and for a bare producer, which works with the variable', async () => {
  const { dev, production } = await createWorkspace();
  const run = (code: string) => dev(['--no-postgres', '--', ...program(code)]).result();
  const client = `import { createClient } from '@sendonce/client';`;
  const producer = (brokers: string): string => `import { createProducer } from '@sendonce/producer-core';
    import { createKafkaTransport } from '@sendonce/transport-kafka';
    await (await createProducer({ transport: createKafkaTransport({ brokers: [${brokers}] }) })).close();`;
  expect(await run(`${client} await createClient({ kafka: { brokers: '${production.address}' } });`)).toMatchObject(
    refusal,
  );
  expect(await run(producer(`'${production.address}'`))).toMatchObject(refusal);
  expect(await run(producer('process.env.KAFKA_BROKERS'))).toMatchObject({ code: 0 });
});

test.for([[[]], [['--no-postgres']]])(
  'a database in the code is refused before anything is written, with the flags %j',
  async ([flags]) => {
    const { url, pool } = await startOwnPostgres();
    const { dev } = await createWorkspace();
    const code = `import { createClient } from '@sendonce/client'; import pg from 'pg';
    await createClient({ postgres: new pg.Pool({ connectionString: '${url}' }) });`;
    expect(await dev([...flags!, '--', ...program(code)]).result()).toMatchObject(refusal);
    expect((await pool.query(`SELECT FROM pg_class WHERE relname LIKE 'sendonce%'`)).rowCount).toBe(0);
  },
);

test('--postgres takes an empty database, needs --adopt once for a used one, and refuses one with a client of a real cluster', async () => {
  const { url, pool } = await startOwnPostgres();
  const { dev, service, careless, production } = await createWorkspace();
  // The shell's variables must not complete the URL.
  const env = { ...careless, PGPORT: production.address.split(':')[1], PGSSLMODE: 'require' };
  const run = (...flags: string[]) => dev(['--postgres', url, ...flags, '--', 'true'], 'shop', env).result();

  const shop = service('shop', 'first', ['--postgres', url]);
  await shop.prints('handled placed one');
  await shop.stop();
  expect((await run()).code).toBe(0);

  expect(await run('--reset')).toMatchObject({ code: 2, all: expect.stringContaining('add --adopt once') });
  expect([(await run('--adopt')).code, (await run()).code]).toEqual([0, 0]);

  await pool.query(`UPDATE sendonce.sendonce_outbox_v6_home SET cluster_id = 'MkU3OEVBNTcwNTJENDM2Qk';
    UPDATE sendonce.sendonce_outbox_lease SET expires_at = now()`);
  expect(await run('--adopt')).toMatchObject({
    code: 2,
    all: expect.stringContaining('Kafka cluster MkU3OEVBNTcwNTJENDM2Qk'),
  });
});

test('--postgres notices an outbox under another name', async () => {
  const { url, pool } = await startOwnPostgres();
  const { dev } = await createWorkspace();
  const tables = { outbox: { table: 'mail_queue' }, store: { table: 'seen' } };
  await (await createClient({ postgres: pool, kafka: false, ...tables })).close();
  expect((await dev(['--postgres', url, '--', 'true']).result()).all).toContain('add --adopt once');
});

test('dev refuses to start beside DB_HOST, until that is mapped', async () => {
  const { dev, write, production } = await createWorkspace();
  write('shop/.env.local', `DB_HOST=127.0.0.1\nDB_PORT=${production.address.split(':')[1]}\nDB_NAME=legacy`);
  const flags = '--env DB_HOST=PGHOST --env DB_PORT=PGPORT --env DB_NAME=PGDATABASE';
  expect(await dev(['--', 'true'], '.').result()).toMatchObject({ code: 2, all: expect.stringContaining(flags) });
  const { DB_PORT, PGPORT } = await dev([...flags.split(' '), '--', ...idle], '.').ready();
  expect(DB_PORT).toBe(PGPORT);
});

test('Turborepo’s tasks at a workspace’s root get the development servers, or are refused', async () => {
  const { dev, write, root, careless } = await createWorkspace();
  const task = [...node, '--env-file=.env', 'task.mjs'].join(' ');
  write('package.json', '{ "name": "all", "packageManager": "npm@11.0.0", "workspaces": ["shop"] }');
  write('package-lock.json', '{ "lockfileVersion": 3, "packages": { "": {}, "shop": { "name": "shop" } } }');
  write('turbo.json', '{ "envMode": "strict", "tasks": { "dev": { "cache": false, "env": ["KAFKA_BROKERS"] } } }');
  write('shop/package.json', JSON.stringify({ name: 'shop', scripts: { dev: task } }));
  write(
    'shop/task.mjs',
    `import { createClient } from '@sendonce/client'; import pg from 'pg';
    await createClient({ postgres: new pg.Pool({ connectionString: process.env.SHOP_DB }) });
    process.exit(0);`,
  );
  const turbo = join(root, 'node_modules/.bin/turbo');
  write('strict.sh', `${turbo} dev --env-mode=strict`);
  const offline = { TURBO_TELEMETRY_DISABLED: '1', TURBO_NO_UPDATE_NOTIFIER: '1', npm_config_update_notifier: 'false' };
  const run = (...argv: string[]) => dev(['--', ...argv], '.', { ...careless, ...offline }).result();
  expect(await run(turbo, 'dev')).toMatchObject({ code: 0 });
  expect(await run('sh', 'strict.sh')).toMatchObject({ code: 1, all: expect.stringContaining('Turborepo hides') });
});

test('the original of a physical copy in --postgres keeps its events, and is not adopted with the copy', async () => {
  const { url, pool, postgres } = await startOwnPostgres();
  const publisher = await createClient({ postgres: pool, kafka: false });
  await publisher.publish({ topic: 'orders', value: 'real' });
  await publisher.close();
  const copy = await postgres.startStandby();
  const ofCopy = new Pool({ connectionString: copy.url });
  await ofCopy.query('SELECT pg_promote()').finally(() => ofCopy.end());
  const { dev } = await createWorkspace();
  const relaying = (database: string) =>
    program(`import { createClient } from '@sendonce/client'; import pg from 'pg';
    const client = await createClient({ postgres: new pg.Pool({ connectionString: '${database}' }) });
    await client.ensureTopics({ orders: {} });
    await client.relay.flush();
    process.exit(0);`);
  const run = (database: string) => dev(['--postgres', copy.url, '--adopt', '--', ...relaying(database)]).result();
  expect(await run(url)).toMatchObject({ code: 1, all: expect.stringContaining('the original or another copy') });
  expect((await pool.query('TABLE sendonce.sendonce_outbox')).rowCount).toBe(1);
  expect(await run(copy.url)).toMatchObject({ code: 0 });
  expect((await dev(['--postgres', url, '--', 'true']).result()).all).toContain('add --adopt once');
});
