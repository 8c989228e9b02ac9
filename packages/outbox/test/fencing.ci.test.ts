import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { tableNames } from '../src/postgres/names.ts';
import { poolDatabase } from '../src/postgres/run-statements.ts';
import { OutboxTable } from '../src/postgres/table.ts';
import { begin, eventually, openPool } from './setup.testkit.ts';

let service: PostgresService;
beforeAll(async () => {
  service = await startPostgres();
});
afterAll(() => service.close());

const owner = { holder: 'first', topic: 'users', incarnation: 'cluster topic' };

function open(database?: string) {
  const url = new URL(service.url);
  if (database !== undefined) url.pathname = database;
  const pool = openPool(url.href);
  onTestFinished(() => (pool.ending ? undefined : pool.end()));
  return { pool, table: new OutboxTable(poolDatabase(pool), tableNames('outbox')) };
}

async function storeProducerId(table: OutboxTable): Promise<void> {
  await table.migrate();
  await table.lease('first', 60_000);
  await table.producers.begin(owner, 7n);
}

it('O7: a database made from a template does not continue the template’s producer ID', async () => {
  const admin = open().pool;
  await admin.query('CREATE DATABASE original');
  const original = open('original');
  await storeProducerId(original.table);
  await original.pool.end();
  await admin.query('CREATE DATABASE copy TEMPLATE original');
  expect(await open('copy').table.producers.next(owner)).toBeNull();
  expect(await open('original').table.producers.next(owner)).toMatchObject({ producerId: 7n });
});

it('O7: a relay gets no epoch while its successor is taking the lease', async () => {
  const { pool, table } = open();
  await storeProducerId(table);
  const successor = await begin(pool);
  await successor.query("UPDATE outbox_lease SET holder = 'second'");
  const refused = expect(table.producers.next(owner)).rejects.toMatchObject({ code: 'WITHDRAWN' });
  await eventually(async () => expect((await pool.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount).toBe(1));
  await successor.query('COMMIT');
  await refused;
});
