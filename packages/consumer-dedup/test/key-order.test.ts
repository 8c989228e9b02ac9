/** The order of a record key's events across a failover, in a partition whose events run concurrently. */
import { PGlite } from '@electric-sql/pglite';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createDeduplicator } from '../src/index.ts';
import { pgliteStore, postgresStore } from '../src/postgres/index.ts';

let service: PostgresService;
beforeAll(async () => {
  service = await startPostgres();
}, 120_000);
afterAll(() => service.close());

let tables = 0;

/** Reads partition 0 as `@sendonce/consumer` does with `concurrency`. */
async function readerOf(storeOptions: object, poolOptions: object) {
  const table = `order_${tables++}`;
  const pool = new pg.Pool({ connectionString: service.url, ...poolOptions });
  const store = postgresStore({ pool, table, ...storeOptions });
  await store.ensureSchema();
  const dedup = createDeduplicator({ store, namespace: 'billing', commitOffsets: true });
  onTestFinished(() => dedup.close().then(() => pool.end()));
  const at = { topic: 'payments', partition: 0, concurrent: dedup.createConcurrentCheckpoint!() };
  /** Resolves to the status, or the error's code. */
  const process = async (
    offset: number,
    key: string,
    handle = (_: pg.PoolClient): unknown => null,
  ): Promise<string> => {
    const message = { offset, key, headers: { 'idempotency-key': `event ${offset}` } };
    const outcome = await dedup.process(message, async (_, { client }) => void (await handle(client)), at);
    return outcome.status === 'failed' ? (outcome.error as { code: string }).code : outcome.status;
  };
  /** Simulates a failover that loses the transactions from `offset` on. */
  const lose = (offset: number) => pool.query(`DELETE FROM ${table}_keys_0 WHERE "offset" >= $1`, [offset]);
  return { process, lose, table };
}

describe.each([
  ['read committed', {}, {}],
  ['serializable', { isolationLevel: 'serializable' }, {}],
  ['serializable by default', {}, { options: '-c default_transaction_isolation=serializable' }],
  ['serializable, in pg’s pipeline mode', { isolationLevel: 'serializable' }, { pipeline: true }],
])('at %s', (name, storeOptions, poolOptions) => {
  it('an event does not overtake a lost one with its record key', async () => {
    const { process, lose } = await readerOf(storeOptions, poolOptions);
    expect([await process(0, 'a'), await process(1, 'a')]).toEqual(['processed', 'processed']);
    await lose(1);
    const handle = vi.fn();
    expect([await process(2, 'a', handle), handle.mock.calls]).toEqual(['STORE_BEHIND', []]);
    expect([await process(1, 'a'), await process(2, 'a')]).toEqual(['processed', 'processed']);
  });

  it('events that wait for a connection find their predecessors, and keep their level', async () => {
    const { process } = await readerOf(storeOptions, { ...poolOptions, max: 3 });
    const levels = new Set<unknown>();
    const handle = async (client: pg.PoolClient) =>
      levels.add((await client.query('SHOW transaction_isolation')).rows[0].transaction_isolation);
    const ofKey = async (key: string, first: number) => {
      for (let offset = first; offset < 60; offset += 6) expect(await process(offset, key, handle)).toBe('processed');
    };
    await Promise.all([...'abcdef'].map(ofKey));
    expect([...levels]).toEqual([name.startsWith('serializable') ? 'serializable' : name]);
  });

  it('the search for the predecessor takes no predicate lock, on which other events would conflict', async () => {
    const { process, table } = await readerOf(storeOptions, poolOptions);
    const locks: unknown[] = [];
    const sql = `SELECT relation::regclass::text FROM pg_locks
      WHERE mode = 'SIReadLock' AND pid = pg_backend_pid() AND relation::regclass::text LIKE '%${table}_keys_0%'`;
    await process(0, 'a');
    const status = await process(1, 'a', async (client) => locks.push(...(await client.query(sql)).rows));
    expect([status, locks]).toEqual(['processed', []]);
  });
});

it('on PGlite at serializable, an event finds its predecessor, and a failed one is rolled back', async () => {
  const db = new PGlite();
  const store = pgliteStore({ db, isolationLevel: 'serializable' });
  await store.ensureSchema();
  const dedup = createDeduplicator({ store, namespace: 'billing', commitOffsets: true });
  onTestFinished(() => dedup.close().then(() => db.close()));
  const at = { topic: 'payments', partition: 0, concurrent: dedup.createConcurrentCheckpoint!() };
  const process = async (offset: number, handle = (): unknown => null) =>
    (await dedup.process({ offset, key: 'a', headers: { 'idempotency-key': `event ${offset}` } }, handle, at)).status;
  const statuses = [await process(0), await process(1, () => Promise.reject(new Error('declined'))), await process(1)];
  expect(statuses).toEqual(['processed', 'failed', 'processed']);
}, 60_000);
