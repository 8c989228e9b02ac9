/** The statements that read a transaction's locks, on a server where other sessions hold locks too. */
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { Client } from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { keepLocksUntilEnd } from '../../../packages/postgres/src/session/advisory-locks.ts';
import { selectLocks } from '../../../packages/postgres/src/transaction/suspension.ts';

let server: PostgresService;
beforeAll(async () => {
  server = await startPostgres();
});
afterAll(() => server.close());

async function sessionAfter(sql: string): Promise<Client> {
  const client = new Client(server.url);
  await client.connect();
  onTestFinished(() => client.end());
  await client.query(sql);
  return client;
}

it('a handler keeps only its own advisory locks until its transaction ends', async () => {
  const other = await sessionAfter('SELECT pg_advisory_lock_shared(1)');
  await sessionAfter(`BEGIN; ${keepLocksUntilEnd.sql}`);
  expect((await other.query('SELECT pg_try_advisory_lock(1) AS is_free')).rows).toEqual([{ is_free: true }]);
});

it('D3: neither another session’s write nor a serializable read counts as a handler’s write before a call', async () => {
  await sessionAfter('CREATE TABLE invoices (id int); COMMIT; BEGIN; INSERT INTO invoices VALUES (1)');
  const handler = await sessionAfter('BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE invoices');
  expect((await handler.query(selectLocks([], 'tables').sql)).rows).toEqual([]);
});
