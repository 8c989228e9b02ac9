/** The order of a record key's events across a failover, in a partition whose events run concurrently. */
import { PGlite } from '@electric-sql/pglite';
import { Run } from '@sendonce/postgres';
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
async function readerOf(storeOptions: object, poolOptions: object, more: object = {}) {
  const table = `order_${tables++}`;
  const pool = new pg.Pool({ connectionString: service.url, ...poolOptions });
  const store = postgresStore({ pool, table, ...storeOptions });
  await store.ensureSchema();
  const dedup = createDeduplicator({ store, namespace: 'billing', commitOffsets: true });
  onTestFinished(() => dedup.close().then(() => pool.end()));
  const at = { topic: 'payments', partition: 0, concurrent: dedup.createConcurrentCheckpoint!(), ...more };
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
  return { process, lose, table, dedup, at };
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

describe('with a count of the partition’s transactions', () => {
  /** Makes an external call as a client's handler does, which first stores the call's state. */
  async function call(effect = () => {}) {
    const records = Run.currentClaim()!.callRecords!;
    records.admit('charge');
    await records.during('charge', async () => {
      const state = { startedAtMs: Date.now(), startStep: 1, isInDoubt: true, failures: [] };
      await records.write(new Map([['charge', state]]), 0);
      effect();
    });
  }

  /** The owner has handled two events of the record key `a`, and has stored their count. */
  async function owner(first: (client: pg.PoolClient) => unknown) {
    const reader = await readerOf({}, {}, { assignment: {} });
    const { process, at, dedup } = reader;
    const startCounting = (checkpoint: typeof at.concurrent) =>
      checkpoint.startCounting!({ topic: 'payments', partition: 0, topicId: null }, null, () => true);
    const lostFrom = async () => (await at.concurrent.store(null, () => true)).lostFrom;
    await startCounting(at.concurrent);
    expect([await process(0, 'a', first), await process(1, 'a', first)]).toEqual(['processed', 'processed']);
    return { ...reader, lostFrom, startCounting, takeOver: () => startCounting(dedup.createConcurrentCheckpoint!()) };
  }

  describe.each([
    ['a query', (effect?: () => void) => (client: pg.PoolClient) => client.query('SELECT').then(effect)],
    ['a call', (effect?: () => void) => () => call(effect)],
  ])('an event that makes %s', (_, handlerOf) => {
    it('does not take the next owner’s count for proof of a lost predecessor', async () => {
      const { process, lose, takeOver, lostFrom } = await owner(handlerOf());
      await lose(1);
      await takeOver();
      const effect = vi.fn();
      expect([await process(2, 'a', handlerOf(effect)), effect.mock.calls]).toEqual(['STORE_BEHIND', []]);
      expect(await lostFrom()).toBe(1n);
    });

    it('is handled beside another owner if nothing is lost', async () => {
      const { process, takeOver, lostFrom } = await owner(handlerOf());
      await takeOver();
      const statuses = [await process(2, 'a', handlerOf()), await process(3, 'b', handlerOf())];
      expect([...statuses, await lostFrom()]).toEqual(['processed', 'processed', null]);
    });

    it('is handled if its predecessor’s key has expired', async () => {
      const { process, lose: expire, lostFrom } = await owner(handlerOf());
      await lostFrom();
      await expire(0);
      expect([await process(2, 'a', handlerOf()), await lostFrom()]).toEqual(['processed', null]);
    });

    it('is handled after one rewind if that key has expired and another owner has counted', async () => {
      const { process, lose: expire, lostFrom, takeOver, startCounting, at } = await owner(handlerOf());
      await lostFrom();
      await expire(0);
      await takeOver();
      expect([await process(2, 'a', handlerOf()), await lostFrom()]).toEqual(['STORE_BEHIND', expect.any(BigInt)]);
      at.concurrent.restart(2n);
      await startCounting(at.concurrent);
      expect([await process(2, 'a', handlerOf()), await lostFrom()]).toEqual(['processed', null]);
    });
  });

  it('no call is made if the loss and the next owner come while the handler runs', async () => {
    const { process, lose, takeOver } = await owner(() => call());
    const effect = vi.fn();
    const status = await process(2, 'a', async () => {
      await lose(1).then(takeOver);
      await call(effect);
    });
    expect([status, effect.mock.calls]).toEqual(['STORE_BEHIND', []]);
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
