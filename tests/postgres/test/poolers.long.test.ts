import { joined, type SqlClient } from '@sendonce/client';
import { startPgpool, startPostgres } from '@sendonce/test-services/databases';
import { startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import { createMemoryCluster } from '@sendonce/transport-memory';
import knex from 'knex';
import { Pool } from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import { start } from '../../../packages/client/test/databases.testkit.ts';
import { cursors, expectLikePg, statements } from './like-pg.testkit.ts';

function poolAt(connectionString: string, config = {}): Pool {
  const pool = new Pool({ connectionString, ...config }).on('error', () => {});
  onTestFinished(() => pool.end());
  return pool;
}

async function newServer(level = 'read committed') {
  const server = await startPostgres({ settings: { default_transaction_isolation: level } });
  onTestFinished(() => server.close());
  const direct = poolAt(server.url);
  await direct.query('CREATE TABLE invoices (n int PRIMARY KEY)');
  return { server, direct, invoices: async () => (await direct.query('TABLE invoices')).rows.map(({ n }) => n) };
}

async function behindPgpool(url: string, config = {}): Promise<Pool> {
  const pgpool = await startPgpool(url);
  onTestFinished(() => pgpool.close());
  return poolAt(pgpool.url, config);
}

const insert = (client: SqlClient, n: unknown) => client.query('INSERT INTO invoices VALUES ($1)', [String(n)]);

async function startInvoicing(pool: Pool) {
  const kafka = createMemoryCluster({ topics: { orders: { partitions: 1 }, dead: {} } });
  const { sendonce } = await start(pool, { kafka });
  await sendonce.consume({
    groupId: 'g',
    topics: ['orders'],
    attempts: 1,
    deadLetterTopic: 'dead',
    handle: ({ value }, { client }) => insert(client, value),
  });
  return { sendonce, deadLetters: () => kafka.records('dead').map(({ value }) => String(value)) };
}

it.each(['PgBouncer', 'Pgpool-II'])(
  'behind %s, autosave works, and a library’s setting ends with its handler',
  async (pooler) => {
    const { server, invoices } = await newServer();
    const pool = await (pooler === 'PgBouncer' ? poolAt(await server.startPgBouncer()) : behindPgpool(server.url));
    const db = joined(knex({ client: 'pg', connection: pool.options.connectionString! }));
    onTestFinished(() => db.destroy());
    const kafka = createMemoryCluster({ topics: { orders: { partitions: 1 } } });
    const { sendonce } = await start(pool, { kafka, autosave: true });
    const tenants = new Set();
    await sendonce.consume({
      groupId: 'g',
      topics: ['orders'],
      async handle({ value }, { client }) {
        tenants.add((await client.query("SELECT current_setting('app.tenant', true) AS name")).rows[0]!.name || null);
        await db.raw("SET app.tenant = 'north'");
        await insert(client, 0).catch(() => insert(client, value));
      },
    });
    await sendonce.publish([1, 2, 3].map((value) => ({ topic: 'orders', value })));
    await sendonce.idle();
    expect([await invoices(), [...tenants]]).toEqual([[0, 2, 3], [null]]);
  },
);

describe.each(['read committed', 'repeatable read'])('at %s, statements behave as with plain pg', (level) => {
  it('behind PgBouncer', async () => {
    const { server, direct } = await newServer(level);
    const ours = poolAt(await server.startPgBouncer(), { max: 1 });
    await expectLikePg({ ...statements, ...cursors }, { ours, other: direct });
  });

  it('behind Pgpool-II', async () => {
    const { server, direct } = await newServer(level);
    await expectLikePg(statements, {
      ours: await behindPgpool(server.url, { max: 1, query_timeout: 20_000 }),
      other: direct,
    });
  });
});

it.each(['PgBouncer', 'Pgpool-II'])('behind %s, each call is made once, and its result is used', async (pooler) => {
  const { server, invoices } = await newServer();
  const pool = pooler === 'PgBouncer' ? poolAt(await server.startPgBouncer()) : await behindPgpool(server.url);
  const { sendonce } = await start(pool, { kafka: createMemoryCluster({ topics: { orders: { partitions: 1 } } }) });
  let calls = 0;
  await sendonce.consume({
    groupId: 'g',
    topics: ['orders'],
    handle: async (_, { call, client }) => insert(client, await call('charge', () => ++calls)),
  });
  await sendonce.publish([...'123'].map((value) => ({ topic: 'orders', key: 'k', value })));
  await sendonce.idle();
  expect([await invoices(), calls]).toEqual([[1, 2, 3], 3]);
  // Pgpool-II gives each connection one lasting session, so statements may be prepared there.
  if (pooler === 'PgBouncer')
    expect((await pool.query("SELECT FROM pg_prepared_statements WHERE name LIKE 'sendonce%'")).rowCount).toBe(0);
});

it('behind Pgpool-II, an SQL error is no outage', async () => {
  const { server, direct, invoices } = await newServer();
  const { sendonce, deadLetters } = await startInvoicing(await behindPgpool(server.url));
  await sendonce.publish([...'112'].map((value) => ({ topic: 'orders', key: 'k', value })));
  await sendonce.idle();
  await sendonce.transaction(async ({ client }) => {
    await client.query('BEGIN');
    await insert(client, 1).catch(() => client.query('ROLLBACK'));
    await insert(client, 3);
  });
  expect([await invoices(), deadLetters()]).toEqual([[1, 2, 3], ['1']]);
  await direct.query('CREATE TABLE lines (n int REFERENCES invoices INITIALLY DEFERRED)');
  await expect(
    sendonce.transaction(({ client }) => client.query('INSERT INTO lines VALUES (9)')),
  ).rejects.toMatchObject({
    code: 'TRANSACTION_ENDED',
    cause: { code: '23503' },
  });
});

it('D6: if Pgpool-II loses the response to COMMIT, the outcome is unknown', async () => {
  const { server, invoices } = await newServer();
  const proxy = await startTcpProxy(server.url, {
    onLink(link) {
      let hasWritten = false;
      link.client.on('data', (bytes) => (hasWritten ||= bytes.includes('INTO invoices')));
      link.onResponse = (bytes) => (hasWritten && bytes.includes('COMMIT\0') ? link.cut() : link.client.write(bytes));
    },
  });
  onTestFinished(proxy.close);
  const { sendonce, deadLetters } = await startInvoicing(await behindPgpool(proxy.url));
  const running = sendonce.transaction(({ client, publish }) =>
    insert(client, 1).then(() => publish({ topic: 'orders', value: '2' })),
  );
  await expect(running).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' });
  await sendonce.idle();
  expect([await invoices(), deadLetters()]).toEqual([[1, 2], []]);
});
