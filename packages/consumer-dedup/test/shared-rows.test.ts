// All members of a group write the same few rows. A member that held such a row while Postgres waited for its next request would make the
// others queue for a round trip each.

import { randomUUID } from 'node:crypto';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import { Pool, type PoolClient } from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { postgresStore } from '../src/postgres/index.ts';

let server: PostgresService;
let direct: Pool;
beforeAll(async () => {
  server = await startPostgres();
  direct = new Pool({ connectionString: server.url });
});
afterAll(async () => {
  await direct.end();
  await server.close();
});

/** Returns a store behind a proxy. Before the proxy forwards a request, it notes each connection that has written and waits for the process. */
async function watchedStore(onConnect: (client: PoolClient) => void = () => {}) {
  const table = `rows_${randomUUID().slice(0, 8)}`;
  await postgresStore({ pool: direct, table }).ensureSchema();
  const waiting: string[] = [];
  const select = `SELECT query FROM pg_stat_activity WHERE application_name = $1 AND state = 'idle in transaction' AND backend_xid IS NOT NULL`;
  const proxy = await startTcpProxy(server.url, {
    onLink(link) {
      const inspectAndForward = async (bytes: Buffer): Promise<void> => {
        waiting.push(...(await direct.query(select, [table])).rows.map(({ query }) => query));
        link.server.write(bytes);
      };
      let forwarded = Promise.resolve();
      link.onRequest = (bytes) => (forwarded = forwarded.then(() => inspectAndForward(bytes)).catch(link.cut));
    },
  });
  const pool = new Pool({ connectionString: proxy.url, application_name: table }).on('connect', onConnect);
  pool.on('error', () => {});
  onTestFinished(async () => {
    await pool.end();
    await proxy.close();
  });
  return { store: postgresStore({ pool, table }), pool, table, waiting };
}

/** Replaces `query` as a logging wrapper does, which rules out several statements with parameters in one request. */
function wrapQuery(client: PoolClient): void {
  client.query = client.query.bind(client);
}

describe.each([
  ['a plain pool', undefined],
  ['a pool whose clients have a wrapped query method', wrapQuery],
])('on %s, no shared row stays locked between two requests', (_, onConnect) => {
  it('when a member announces its group', async () => {
    const { store, waiting } = await watchedStore(onConnect);
    const entry = `it's "é" \\ $1`;
    await store.announce!("o'hara", entry, 60_000);
    await store.announce!("o'hara", entry, 60_000);
    expect(await store.announce!("o'hara", 'other', 60_000)).toEqual([{ entry, atMs: expect.any(Number) }]);
    expect(waiting).toEqual([]);
  });

  it('when a member starts, and when it checks for expired keys', async () => {
    const { store, waiting } = await watchedStore(onConnect);
    await store.open(3_600_000);
    expect(await store.maintain()).toBe('none');
    expect(await store.inspectSchema!()).toMatchObject({ retentionMs: 3_600_000 });
    expect(waiting).toEqual([]);
  });
});

it('an announcement updates the row that earlier releases write, and removes expired ones', async () => {
  const { store, table, waiting } = await watchedStore();
  const insert = `INSERT INTO ${table}_v4_groups VALUES ('billing', sha256(convert_to($1, 'UTF8')), $1, now() - interval '1 hour')`;
  for (const entry of ['é', 'gone']) await direct.query(insert, [entry]);
  await store.announce!('billing', 'é', 60_000);
  const { rows } = await direct.query(
    `SELECT entry, announced_at > now() - interval '1 hour' AS is_new FROM ${table}_v4_groups`,
  );
  expect(rows).toEqual([{ entry: 'é', is_new: true }]);
  expect(waiting).toEqual([]);
});

it('an announcement that is kept for a year outlasts the removal of expired ones, and keeps its time', async () => {
  const { store, table } = await watchedStore();
  const yearMs = 365 * 86_400_000;
  const age = (time: string) =>
    direct.query(`UPDATE ${table}_v4_groups SET announced_at = announced_at - '${time}'::interval`);
  await store.announce!('register', 'billing', yearMs);
  await store.announce!('billing', 'gone', 60_000);
  await age('300 days');
  await store.announce!('billing', 'running', 60_000);
  const [kept] = await store.announce!('register', '{}', yearMs);
  expect([kept?.entry, Math.round((Date.now() - kept!.atMs) / 86_400_000)]).toEqual(['billing', 300]);
  await age('66 days');
  expect(await store.announce!('register', '{}', yearMs)).toEqual([]);
});

it('an announcement stores its text as a parameter would, also if the client encoding is not UTF-8', async () => {
  // `pg-native` keeps the database's encoding, such as LATIN1, although it sends UTF-8. The pool reuses its one connection.
  const { store, pool, table } = await watchedStore();
  await pool.query("SET client_encoding = 'LATIN1'");
  await pool.query(`INSERT INTO ${table}_v4_groups VALUES ($1, '', 'of an earlier release', now())`, ['注文']);
  await store.announce!('注文', 'é', 60_000);
  const others = await store.announce!('注文', 'other', 60_000);
  expect(others.map(({ entry }) => entry).sort()).toEqual(['of an earlier release', 'é']);
});
