/** The client's transactions under the habits of a team's database: roles, isolation levels, savepoints, limits and poolers. */

import { ConfigError, createClient, defineTopic, joined, SendonceError } from '@sendonce/client';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { untilWith } from '@sendonce/test-services/until';
import { drizzle } from 'drizzle-orm/node-postgres';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { billing, idsIn, order, start, tables } from '../../../packages/client/src/testkit/service.testkit.ts';
import { allowQueuedQueries } from '../../../packages/client/test/databases.testkit.ts';

let postgres: PostgresService;
let admin: pg.Pool;
beforeAll(async () => {
  postgres = await startPostgres({ own: true });
  admin = new pg.Pool({ connectionString: postgres.url });
  await admin.query('CREATE ROLE tenant; CREATE ROLE app NOINHERIT LOGIN; GRANT tenant TO app');
});
afterAll(() => admin.end().then(() => postgres.close()));

const until = untilWith({ intervalMs: 20 });
const event = (value) => ({ topic: 'invoices', key: 'k', value });
const never = () => new Promise(() => {});
let databases = 0;

async function setUp({ config = {}, url = postgres.url, prepare = undefined, wrap = (pool) => pool, ...options } = {}) {
  const name = `team_${++databases}`;
  if (url === postgres.url) await admin.query(`CREATE DATABASE ${name}`);
  const connectionString = url === postgres.url ? new URL(name, url).href : url;
  const pool = new pg.Pool({ connectionString, ...config });
  prepare?.(pool);
  onTestFinished(() => pool.end());
  await pool.query(`DROP TABLE IF EXISTS orders, invoices; DROP SCHEMA IF EXISTS sendonce CASCADE; ${tables};
    GRANT ALL ON orders, invoices TO tenant`);
  const service = await start({ postgres: wrap(pool), ...options });
  const published = async () => {
    await service.sendonce.relay.flush();
    return service.kafka.records('invoices').map(({ value }) => String(value));
  };
  const one = async (sql) => Object.values((await pool.query(sql)).rows[0])[0];
  return { ...service, pool, published, one, connectionString };
}

const wrapQuery = (pool) =>
  pool.on('connect', (client) => {
    const query = client.query.bind(client);
    client.query = (...args) => query(...args);
  });

describe('prepared statements', () => {
  const preparedCount = "SELECT count(*)::int FROM pg_prepared_statements WHERE name LIKE 'sendonce%'";
  const place = (sendonce, value, sql = 'SELECT $1::text') =>
    sendonce.transaction(async ({ client, publish }) => {
      await client.query(sql, sql.includes('$1') ? [value] : undefined);
      await publish(event(value));
    });

  it.each([
    ['are used on a direct connection', true],
    ['are not used behind PgBouncer', false],
  ])('%s', async (_, isDirect) => {
    const url = isDirect ? postgres.url : await postgres.startPgBouncer();
    const { sendonce, published, one } = await setUp({ url, config: { max: 1 } });
    for (const value of '1234') await place(sendonce, value);
    expect([await published(), (await one(preparedCount)) > 0]).toEqual([[...'1234'], isDirect]);
  });

  it('are prepared again after the application has reset the session', async () => {
    const { sendonce, pool, published, one } = await setUp({ config: { max: 1 } });
    let runs = 0;
    for (const value of '123') await place(sendonce, value);
    await pool.query('DISCARD ALL');
    await place(sendonce, '4');
    await sendonce.transaction(async ({ client, publish }) => {
      runs++;
      await client.query('DEALLOCATE ALL');
      await publish(event('5'));
    });
    expect([await published(), runs, (await one(preparedCount)) > 0]).toEqual([[...'12345'], 1, true]);
  });

  const hiddenReset = "DO $$ BEGIN EXECUTE 'DEALLOCATE ALL'; END $$";
  it.each([
    ['before', (sendonce, pool) => pool.query(hiddenReset).then(() => place(sendonce, '4'))],
    ['during', (sendonce) => place(sendonce, '4', hiddenReset)],
  ])('that vanish unseen %s a transaction make it run again without them', async (_, disturb) => {
    const { sendonce, pool, published, one } = await setUp({ config: { max: 1 } });
    for (const value of '123') await place(sendonce, value);
    await disturb(sendonce, pool);
    await place(sendonce, '5');
    expect([await published(), await one(preparedCount)]).toEqual([[...'12345'], 0]);
  });

  it('work after a request that prepared some and then failed, and after the tables are recreated', async () => {
    const { sendonce, pool, published } = await setUp({ config: { max: 1 } });
    await pool.query('ALTER TABLE sendonce.sendonce_outbox ADD CHECK (value <> $$bad$$)');
    await expect(place(sendonce, 'bad')).rejects.toThrow();
    await place(sendonce, '1');
    expect(await published()).toEqual(['1']);
    await pool.query('DROP SCHEMA sendonce CASCADE');
    await sendonce.outbox.ensureSchema();
    await place(sendonce, '2');
    expect(await published()).toEqual(['1', '2']);
  });
});

describe.each([
  ['pg', async () => ({})],
  ['pg in pipeline mode', async () => ({ config: { pipeline: true } })],
  ['a wrapped client', async () => ({ prepare: wrapQuery })],
  ['PgBouncer', async () => ({ url: await postgres.startPgBouncer() })],
])('on %s', (_, variant) => {
  it('O1: events follow savepoints, and keep their order', async () => {
    const { sendonce, pool, published } = await setUp(await variant());
    await sendonce.transaction(async ({ client, publish }) => {
      await publish(event('1'));
      await client.query('SAVEPOINT a; SAVEPOINT "A"');
      await publish(event('undone'));
      await client.query('SAVEPOINT a; RELEASE a; ROLLBACK TO "A"');
      await publish(event('2'));
      await client.query('BEGIN');
      await Promise.all([publish(event('undone')), publish(event('undone')), client.query('SELECT 1/0')]).catch(() =>
        client.query('ROLLBACK'),
      );
      const db = drizzle({ client: joined(pool) });
      await db.transaction((transaction) => publish(event('3'), { transaction }));
      await db
        .transaction((transaction) => publish(event('undone'), { transaction }).then(() => transaction.rollback()))
        .catch(() => {});
      await publish(event('4'));
    });
    expect(await published()).toEqual(['1', '2', '3', '4']);
  });

  it('a handler that sets a role commits its key, offset and events, and the role ends with it', async () => {
    const { sendonce, pool, published, one } = await setUp(await variant());
    const roles = [
      'SET LOCAL ROLE tenant',
      "SELECT set_config('role', 'tenant', false)",
      'SET SESSION AUTHORIZATION tenant',
    ];
    const users = [];
    await sendonce.consume({
      ...billing,
      dedup: { keepResult: true },
      async handle({ value }, { client, publish }) {
        await client.query(`${roles[value.id]}; SET LOCAL search_path = pg_temp`);
        await publish(event(value.id));
        await client.query('INSERT INTO public.invoices VALUES ($1)', [value.id]);
        users.push((await client.query('SELECT current_user')).rows[0].current_user);
        await client.query('SET TRANSACTION READ ONLY');
        return 'done';
      },
    });
    await sendonce.publish(['0', '1', '2'].map((id) => ({ ...order(id), key: 'k' })));
    await sendonce.idle();
    expect([await idsIn(pool, 'invoices'), await published()]).toEqual([[...'012'], [...'012']]);
    expect(users).toEqual(['tenant', 'tenant', 'tenant']);
    const everywhere = await Promise.all(Array.from({ length: pool.totalCount }, () => one('SELECT current_user')));
    expect(everywhere).not.toContain('tenant');
  });

  it('maxTransactionMs ends a statement on the server, and rolls back', async () => {
    const { sendonce, pool, published, one } = await setUp({ ...(await variant()), maxTransactionMs: 500 });
    const hung = sendonce.transaction(async ({ client, publish }) => {
      await client.query('INSERT INTO orders VALUES ($1)', ['a']);
      await publish(event('undone'));
      await client.query('SELECT pg_sleep($1)', [600]).catch(never);
    });
    await expect(hung).rejects.toMatchObject({ code: 'TRANSACTION_TIMEOUT' });
    await pool.query("INSERT INTO orders VALUES ('a')");
    expect(await one("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")).toBe('0');
    expect(await published()).toEqual([]);
  });
});

it('a transaction with one event takes two round trips, and writes one row version with its final ID', async () => {
  const { sendonce, pool, one } = await setUp({ relay: false, config: { max: 1 } });
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const place = (id, seen = () => {}) =>
    sendonce.transaction(async ({ client, publish }) => {
      seen(client);
      await client.query('INSERT INTO orders VALUES ($1)', [id]);
      await publish(event(`secret ${id}`));
    });
  await place('a');
  const statuses = [];
  await place('b', ({ connection }) => connection.on('readyForQuery', ({ status }) => statuses.push(status)));
  expect(statuses.join('')).toMatch(/^TI/);
  const { rows } = await pool.query('SELECT id, ctid::text FROM sendonce.sendonce_outbox ORDER BY id');
  expect(rows).toEqual([
    { id: '1', ctid: '(0,1)' },
    { id: '2', ctid: '(0,2)' },
  ]);
  expect(
    await one(
      'SELECT count(DISTINCT xmin::text) FROM (SELECT xmin FROM orders UNION ALL SELECT xmin FROM sendonce.sendonce_outbox) both_tables',
    ),
  ).toBe('2');
});

it('a first statement that fails, or that pg cannot send, stays inside the transaction', async () => {
  const { sendonce, pool } = await setUp({ relay: false, config: { max: 1 } });
  const circular = {};
  circular.self = circular;
  const attempt = (sql, value) =>
    sendonce.transaction(async ({ client }) => {
      await client.query(sql, [value]).catch(() => {});
      await client.query('INSERT INTO orders VALUES ($1)', ['a']);
      throw new Error('undo');
    });
  await expect(attempt('SELEKT $1', 1)).rejects.toMatchObject({ code: '25P02' });
  await expect(attempt('SELECT $1::json', circular)).rejects.toThrow('undo');
  expect(await idsIn(pool, 'orders')).toEqual([]);
});

it('events get their IDs after deferred triggers, which run under the role that the application set', async () => {
  const { sendonce, pool, one } = await setUp({ relay: false });
  await pool.query(`GRANT USAGE ON SCHEMA sendonce TO tenant; GRANT ALL ON sendonce.sendonce_outbox_commit_seq TO tenant;
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      INSERT INTO invoices VALUES (current_user, nextval('sendonce.sendonce_outbox_commit_seq')); RETURN NULL; END $$;
    CREATE CONSTRAINT TRIGGER note AFTER INSERT ON orders INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()`);
  await sendonce.transaction(async ({ client, publish }) => {
    await publish(event('1'));
    await client.query("SET LOCAL ROLE tenant; INSERT INTO orders VALUES ('a')");
  });
  expect((await pool.query('TABLE invoices')).rows).toEqual([{ id: 'tenant', total: 1 }]);
  expect(await one('SELECT id FROM sendonce.sendonce_outbox')).toBe('2');
});

it('O1: events beyond a megabyte are written early, in order, and a savepoint takes only its own with it', async () => {
  const { sendonce, published, one } = await setUp();
  const large = (name) => event(name.padEnd(500_000));
  await sendonce.transaction(async ({ client, publish }) => {
    await client.query('SET LOCAL ROLE tenant');
    await publish(event('1'));
    await client.query('SAVEPOINT a');
    await publish([large('undone'), large('undone')]);
    await client.query('ROLLBACK TO a');
    await publish([large('2'), large('3')]);
    expect((await client.query('SELECT current_user')).rows).toEqual([{ current_user: 'tenant' }]);
    expect(await one("SELECT pg_total_relation_size('sendonce.sendonce_outbox') > 40000")).toBe(true);
    await publish(event('4'));
    await client.query(
      "SET LOCAL ROLE NONE; INSERT INTO sendonce.sendonce_outbox (topic, key, value) VALUES ('invoices', 'k', '5')",
    );
    await publish(event('6'));
  });
  expect((await published()).map((value) => value.trim())).toEqual([...'123456']);
});

it.each([false, true])(
  'O1: in a transaction of the application, concurrent events are not written after their savepoint’s rollback (pipeline: %s)',
  async (pipeline) => {
    if (!pipeline) allowQueuedQueries();
    const { sendonce, pool, published } = await setUp({ config: { pipeline } });
    const transaction = await pool.connect();
    const publish = (value) => sendonce.publish(event(value), { transaction });
    await transaction.query("BEGIN; INSERT INTO orders VALUES ('a'); SAVEPOINT a");
    const undone = [publish('undone'), publish('undone'), publish('undone')];
    await Promise.all([...undone, transaction.query('SELECT 1/0')]).catch(() => transaction.query('ROLLBACK TO a'));
    await publish('rejected');
    await transaction.query('COMMIT');
    transaction.release();
    await expect(undone[2]).rejects.toMatchObject({ code: 'OUTBOX_NO_TRANSACTION' });
    expect(await published()).toEqual(['rejected']);
  },
);

it('O1: an event whose validation outlasts its savepoint is not published', async () => {
  const { sendonce, published } = await setUp();
  const gate = Promise.withResolvers();
  const topic = defineTopic('invoices', { events: { sent: z.object({}).refine(() => gate.promise) } });
  await sendonce.transaction(async ({ client, publish }) => {
    await client.query('SAVEPOINT a');
    const publishing = publish(topic.event('sent', {}));
    await client.query('ROLLBACK TO a');
    gate.resolve(true);
    await expect(publishing).rejects.toMatchObject({ code: 'TRANSACTION_MISUSED' });
  });
  expect(await published()).toEqual([]);
});

it('publish works through a wrapper that sorts the columns of a row by name', async () => {
  const { sendonce, pool, published } = await setUp();
  const client = await pool.connect();
  const sorted = (row) => Object.fromEntries(Object.entries(row).sort());
  const transaction = { query: async (...args) => (await client.query(...args)).rows.map(sorted) };
  try {
    await client.query('BEGIN');
    for (const value of ['first', 'second']) await sendonce.publish(event(value), { transaction });
    await client.query('COMMIT');
  } finally {
    client.release();
  }
  expect(await published()).toEqual(['first', 'second']);
});

it('publish reads its result by position, and rejects without one', async () => {
  const { sendonce, pool, published } = await setUp();
  const client = await pool.connect();
  const through = (change) => ({
    transaction: { query: async (...args) => change((await client.query(...args)).rows) },
  });
  const renamed = through((rows) => rows.map(({ outcome }) => ({ Outcome: outcome })));
  await expect(sendonce.publish(event('outside'), renamed)).rejects.toMatchObject({ code: 'OUTBOX_NO_TRANSACTION' });
  await client.query('BEGIN');
  await expect(
    sendonce.publish(
      event('unconfirmed'),
      through(() => []),
    ),
  ).rejects.toMatchObject({ code: 'OUTBOX_DATABASE' });
  await client.query('ROLLBACK; BEGIN');
  await sendonce.publish(event('1'), renamed);
  await client.query('COMMIT');
  client.release();
  expect(await published()).toEqual(['1']);
});

it('code that continues after a statement which was not awaited cannot start a transaction of its own', async () => {
  const { sendonce, published } = await setUp();
  let late = null;
  const failing = sendonce.transaction(({ client }) => {
    late = client.query('SELECT 1').then(() => sendonce.publish(event('undone')));
    late.catch(() => {});
    throw new Error('undo');
  });
  await expect(failing).rejects.toThrow('undo');
  await expect(late).rejects.toMatchObject({ code: 'TRANSACTION_CLOSED' });
  expect(await published()).toEqual([]);
});

it.each([
  [undefined, 'serializable'],
  ['read committed', 'read committed'],
])('with isolationLevel %s, a database whose default is serializable runs at %s', async (isolationLevel, expected) => {
  const config = { options: '-c default_transaction_isolation=serializable' };
  const { sendonce } = await setUp({ config, store: { isolationLevel } });
  const levels = [];
  const note = async ({ client }) =>
    void levels.push((await client.query('SHOW transaction_isolation')).rows[0].transaction_isolation);
  await sendonce.consume({ ...billing, handle: (_, context) => note(context) });
  await sendonce.transaction((context) => context.publish(order('a')).then(() => note(context)));
  await sendonce.idle();
  expect(levels).toEqual([expected, expected]);
  await sendonce.transaction((context) =>
    note(context).then(() => context.client.query('BEGIN ISOLATION LEVEL REPEATABLE READ; COMMIT')),
  );
  expect(levels.slice(2)).toEqual(isolationLevel ? ['read committed', 'repeatable read'] : ['serializable']);
});

it('a role with the grants of earlier releases publishes, and a missing privilege is reported as that', async () => {
  const { pool, published, connectionString, kafka } = await setUp();
  await pool.query('GRANT USAGE ON SCHEMA sendonce TO tenant; GRANT INSERT ON sendonce.sendonce_outbox TO tenant');
  const restricted = new pg.Pool({
    connectionString: Object.assign(new URL(connectionString), { username: 'app' }).href,
    options: '-c role=tenant',
  });
  onTestFinished(() => restricted.end());
  const { sendonce } = await start({ postgres: restricted, kafka, migrate: false, relay: false });
  const place = (value) =>
    sendonce.transaction(({ client, publish }) =>
      client.query('SET LOCAL ROLE NONE').then(() => publish(event(value))),
    );
  await place('1');
  expect(await published()).toEqual(['1']);
  await pool.query('REVOKE INSERT ON sendonce.sendonce_outbox FROM tenant');
  await expect(place('2')).rejects.toThrow('lacks a privilege: permission denied for table sendonce_outbox');
});

it('a transaction that outlives the server’s idle limit is reported, and still commits', async () => {
  const { sendonce, pool, warnings } = await setUp({ config: { idle_in_transaction_session_timeout: 200 } });
  await sendonce.transaction(async ({ client }) => {
    await client.query('INSERT INTO orders VALUES ($1)', ['a']);
    await until(() => expect(warnings()).toEqual(['SENDONCE_IDLE_TRANSACTION']));
    expect(sendonce.health().reasons).toEqual([
      expect.stringContaining('idle_in_transaction_session_timeout (200 ms)'),
    ]);
  });
  expect([await idsIn(pool, 'orders'), sendonce.health().reasons]).toEqual([['a'], []]);
});

it('maxTransactionMs fails a hung handler, whose message is dead-lettered', async () => {
  const { sendonce, pool, kafka } = await setUp({ maxTransactionMs: 1_000 });
  const handle = (message, context) => billing.handle(message, context).then(() => message.value.id === 'a' && never());
  await sendonce.consume({ ...billing, handle, deadLetterTopic: 'billing.dlq', attempts: 1 });
  await sendonce.publish(['a', 'b'].map((id) => ({ ...order(id), key: 'k' })));
  await sendonce.idle();
  expect([await idsIn(pool, 'invoices'), kafka.records('billing.dlq').length]).toEqual([['b'], 1]);
  expect(sendonce.health().reasons).toEqual([]);
});

it.each([
  ['a pool that gets writes', (pool) => pool, true],
  ['an idle wrapper', (pool) => ({ connect: () => pool.connect(), query: (...args) => pool.query(...args) }), false],
])('with %s, readiness returns once new connections can write, unlike the old ones', async (_, wrap, writes) => {
  const { sendonce, pool } = await setUp({ relay: false, wrap, config: { idleTimeoutMillis: 0 } });
  pool.on('error', () => {});
  const database = pool.options.connectionString.split('/').at(-1);
  await admin.query(`ALTER DATABASE ${database} SET default_transaction_read_only = on`);
  await admin.query('SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = $1', [database]);
  await until(() => expect(sendonce.health().postgres.reason).toContain('read-only'));
  await Promise.all([1, 2, 3].map(() => pool.query('SELECT pg_sleep(0.01)')));
  await admin.query(`ALTER DATABASE ${database} RESET default_transaction_read_only`);
  if (writes) await until(() => sendonce.publish(event('1')));
  await until(() => expect(sendonce.health().isReady).toBe(true));
});

it('errors that start in the transaction or the deduplicator have the client’s classes', async () => {
  const { sendonce, pool, kafka } = await setUp();
  const swallowed = sendonce.transaction(({ client }) => client.query('SELECT 1/0').catch(() => {}));
  await expect(swallowed).rejects.toBeInstanceOf(SendonceError);
  await expect(swallowed).rejects.not.toThrow(/handler|dedup/);
  await expect(sendonce.consume({ ...billing, dedup: { retentionMs: -1 } })).rejects.toBeInstanceOf(ConfigError);
  await expect(createClient({ kafka, postgres: pool, store: { maxAttempts: 0 } })).rejects.toBeInstanceOf(ConfigError);
});
