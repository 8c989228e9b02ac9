/** The application migrates its own tables under a running client. */

import { createRequire } from 'node:module';
import { outside } from '@sendonce/client';
import { createMemoryCluster } from '@sendonce/transport-memory';
import pg, { type Connection, type PoolClient } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { allowQueuedQueries, start, useDatabases } from '../../../packages/client/test/databases.testkit.ts';

const oldPg: typeof pg = createRequire(import.meta.url)('pg-8-11');
const newDatabase = useDatabases();
const addColumn = 'ALTER TABLE invoices ADD note text';
const first = { name: 'first', text: 'SELECT * FROM invoices' };
const second = { ...first, name: 'second' };
const refusal = { code: '0A000' };

async function setUp(config: object = {}, { isPooled = false } = {}) {
  const { name, url, server, pool: admin, connect } = await newDatabase();
  const connectionString = isPooled
    ? Object.assign(new URL(await server.startPgBouncer()), { pathname: name }).href
    : url;
  const connectAgain = () => connect({ connectionString, max: 1, idleTimeoutMillis: 0, ...config });
  const pool = connectAgain();
  const { sendonce } = await start(pool, { relay: false });
  await admin.query("INSERT INTO invoices VALUES ('1')");
  const run = <T>(work: (client: PoolClient) => Promise<T>): Promise<T> =>
    sendonce.transaction(({ client }) => work(client as unknown as PoolClient));
  const read = async (query: object) => (await run((client) => client.query(query as typeof first))).rows;
  /** Prepares both statements, adds the column, and meets the refusal of the first. */
  async function outdate(): Promise<void> {
    for (const query of [first, second]) await read(query);
    await admin.query(addColumn);
    await expect(read(first)).rejects.toMatchObject(refusal);
  }
  return { admin, pool, connectAgain, run, read, outdate };
}

it('a new column costs a handler with a named statement one attempt, and dead-letters nothing', async () => {
  const { pool, connect } = await newDatabase();
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {}, dlq: {} } });
  const { sendonce } = await start(connect({ max: 1 }), { kafka, relay: false });
  const insert = { name: 'insert', text: 'INSERT INTO invoices VALUES ($1) RETURNING *' };
  await sendonce.consume({
    groupId: 'billing',
    topics: ['orders'],
    deadLetterTopic: 'dlq',
    attempts: 2,
    handle: ({ value }, { client }) => (client as unknown as PoolClient).query(insert, [String(value)]),
  });
  for (const value of 'abc') {
    if (value === 'b') await pool.query(addColumn);
    await sendonce.producer.send({ topic: 'orders', value });
    await kafka.untilConsumed('billing', { timeoutMs: 30_000 });
  }
  expect((await pool.query('TABLE invoices')).rows.map(({ id }) => id)).toEqual(['a', 'b', 'c']);
  expect(kafka.records('dlq')).toEqual([]);
});

describe.each([
  ['pg', {}],
  ['pg 8.11', { Client: oldPg.Client }],
  ['pg in pipeline mode', { pipeline: true }],
])('with %s, named statements that a migration has outdated', (_, config) => {
  it('fail one transaction for the whole pool, keep their connections, and stay prepared afterwards', async () => {
    const { admin, run, read } = await setUp({ ...config, max: 3 });
    async function readOnEveryConnection(): Promise<Record<number, string>> {
      const preparedAt: Record<number, string> = {};
      const sql = "SELECT pg_backend_pid() AS pid, prepare_time::text FROM pg_prepared_statements WHERE name = 'first'";
      async function work(client: PoolClient): Promise<void> {
        await Promise.all([client.query(first), client.query(second)]);
        const [{ pid, prepare_time }] = (await client.query(sql)).rows;
        preparedAt[pid] = prepare_time;
        await vi.waitFor(() => expect(Object.keys(preparedAt)).toHaveLength(3), 30_000);
      }
      await Promise.all([work, work, work].map(run));
      return preparedAt;
    }
    const before = await readOnEveryConnection();
    await admin.query(addColumn);
    await expect(read(first)).rejects.toMatchObject(refusal);
    const after = await readOnEveryConnection();
    expect(Object.keys(after)).toEqual(Object.keys(before));
    expect(await readOnEveryConnection()).toEqual(after);
  });

  it('can be caught and sent again in the same transaction, after each migration', async () => {
    const { admin, pool, run, read } = await setUp(config);
    await read(first);
    for (const column of ['a', 'b']) {
      await admin.query(`ALTER TABLE invoices ADD ${column} int DEFAULT 7`);
      expect(await run(() => read(first).catch(() => read(first)))).toMatchObject([{ [column]: 7 }]);
    }
    // The pool of pg 8.11 adds its callback to the object.
    expect((await pool.query({ ...first })).rows).toEqual([{ id: '1', a: 7, b: 7 }]);
  });

  it('recover even if they are next sent in an aborted transaction', async () => {
    const { run, read, outdate } = await setUp(config);
    await outdate();
    await expect(run((client) => client.query('SELECT 1 / 0').catch(() => client.query(second)))).rejects.toThrow();
    expect(await read(second)).toEqual([{ id: '1', note: null }]);
  });
});

it.each([
  ['42883', 'SELECT true AS ok FROM invoices WHERE id = $1'],
  ['42804', 'INSERT INTO invoices VALUES ($1) RETURNING true AS ok'],
])('a named statement whose parameter no longer fits its column fails once, with %s', async (code, text) => {
  const { admin, read } = await setUp();
  const query = { name: 'typed', text, values: ['1'] };
  await read(query);
  await admin.query('ALTER TABLE invoices ALTER id TYPE int USING id::int');
  await expect(read(query)).rejects.toMatchObject({ code });
  expect(await read(query)).toEqual([{ ok: true }]);
});

describe('after the refusal of another statement,', () => {
  const sound = { name: 'sound', text: 'SELECT id FROM invoices' };

  it('a query with only a name still runs, and pg still refuses another text for that name', async () => {
    const { read, outdate } = await setUp();
    await read(sound);
    await outdate();
    await expect(read({ ...sound, text: 'SELECT 1' })).rejects.toThrow('must be unique');
    expect(await read({ name: sound.name })).toEqual([{ id: '1' }]);
  });

  it('a named statement that waits behind a COPY does not disturb it', async () => {
    allowQueuedQueries();
    const { run, read, outdate } = await setUp();
    await read(sound);
    await outdate();
    type CopyWire = Connection & { sendCopyFromChunk(chunk: Buffer): void; endCopyFrom(): void };
    const { rows } = await run(async (client) => {
      const wire = await new Promise<CopyWire>((handleCopyInResponse, reject) => {
        const copy = Object.assign(new pg.Query('COPY invoices (id) FROM STDIN'), { handleCopyInResponse });
        client.query(copy).on('error', reject);
      });
      const reading = client.query(sound);
      await new Promise(setImmediate);
      wire.sendCopyFromChunk(Buffer.from('2\n'));
      wire.endCopyFrom();
      return reading;
    });
    expect(rows).toEqual([{ id: '1' }, { id: '2' }]);
  });
});

// PgBouncer 1.18 keeps no statements itself. But it reuses its last server connection, so a lone client's named statements work.
describe.each([
  ['pg', {}],
  ['pg 8.11', { Client: oldPg.Client }],
  ['pg in pipeline mode', { pipeline: true }],
])('behind PgBouncer with %s, after a named statement was refused,', (_, config) => {
  it('no server connection runs its outdated copy again', async () => {
    const { connectAgain, read, outdate } = await setUp(config, { isPooled: true });
    await outdate();
    const other = connectAgain();
    // This transaction occupies the server connection that has the outdated statements.
    await other.query('BEGIN');
    expect((await other.query('SELECT FROM pg_prepared_statements')).rowCount).toBe(2);
    const onAnother = await outside(() => read(first));
    await other.query('COMMIT');
    const row = { id: '1', note: null };
    expect([onAnother, await read(first), await read(second)]).toEqual([[row], [row], [row]]);
  });

  it('queries with only a name, with getters or with a row mode still work', async () => {
    const { run, read, outdate } = await setUp(config, { isPooled: true });
    class Doubled {
      readonly #n = 2;
      readonly name = 'doubled';
      get text(): string {
        return 'SELECT 2 * $1::int AS n';
      }
      get values(): number[] {
        return [this.#n];
      }
    }
    await outdate();
    expect(await read({ name: second.name })).toEqual([{ id: '1', note: null }]);
    expect(await read(new Doubled())).toEqual([{ n: 4 }]);
    expect(await read({ name: 'doubled', values: [3], rowMode: 'array' })).toEqual([[6]]);
    const { rows } = await run((client) => client.query({ name: 'next', text: 'SELECT 1 + $1::int AS n' }, [1]));
    expect(rows).toEqual([{ n: 2 }]);
  });
});

it('a long wait for a migration’s lock names the migration’s process, and says that events go on afterwards', async () => {
  const { pool, connect } = await newDatabase();
  const { sendonce, warnings } = await start(pool);
  const migration = connect({ max: 1, idleTimeoutMillis: 0 });
  const [{ pid }] = (await migration.query('SELECT pg_backend_pid() AS pid')).rows;
  await migration.query(`BEGIN; ${addColumn}`);
  const waiter = outside(() => sendonce.transaction(({ client }) => client.query('TABLE invoices')));
  const waits = "SELECT FROM pg_locks WHERE NOT granted AND relation = 'invoices'::regclass";
  await vi.waitFor(async () => expect((await pool.query(waits)).rowCount).toBe(1), 30_000);
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + 6_000);
  onTestFinished(() => clock.mockRestore());
  await vi.waitFor(() => expect(warnings).toContain('SENDONCE_WAITS_FOR_LOCK'), 30_000);
  const { reasons } = sendonce.health();
  await Promise.all([migration.query('COMMIT'), waiter]);
  expect(reasons).toEqual([
    expect.stringMatching(`process ${pid} .*pg_stat_activity.*migration, events go on.*Redis lock`),
  ]);
});
