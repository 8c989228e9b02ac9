import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { createDeduplicator, type StoredOffset } from '../src/index.ts';
import { type PostgresStoreOptions, postgresStore } from '../src/postgres/index.ts';

let service: PostgresService;
let pool: pg.Pool;
beforeAll(async () => {
  service = await startPostgres();
  pool = new pg.Pool({ connectionString: service.url, options: '-c synchronous_commit=off' });
  await postgresStore({ pool, table: 'shared' }).ensureSchema();
}, 120_000);
afterAll(async () => {
  await pool.end();
  await service.close();
});

let namespaces = 0;
const messageOf = (offset: number, key = `key ${offset}`) => ({ offset, headers: { 'idempotency-key': key } });

/** Reads partition 0 as `@sendonce/consumer` does. */
function readerOf(options: PostgresStoreOptions & { pool?: pg.Pool; namespace?: string; reader?: string } = {}) {
  const { namespace = `checkpoints-${namespaces++}`, reader = 'a', ...rest } = options;
  const { table = 'shared' } = rest;
  const dedup = createDeduplicator({ store: postgresStore({ pool, ...rest, table }), namespace, commitOffsets: true });
  onTestFinished(() => dedup.close());
  const checkpoint = dedup.createCheckpoint!((row: StoredOffset) => row.reader! > at.reader);
  const at = { topic: 'payments', topicId: 'one', partition: 0, reader, expectedOffset: 0n, checkpoint };
  /** Resolves to the first letter of each status, or the error's code. */
  const process = async (...messages: (number | ReturnType<typeof messageOf>)[]): Promise<string> => {
    const all = messages.map((each) => (typeof each === 'number' ? messageOf(each) : each));
    let statuses = '';
    for (const [index, message] of all.entries()) {
      const outcome = await dedup.process(message, () => {}, { ...at, next: all[index + 1] });
      if (outcome.status === 'failed') return statuses + (outcome.error as { code: string }).code;
      statuses += outcome.status[0];
      at.expectedOffset = BigInt(message.offset + 1);
    }
    return statuses;
  };
  const stored = async () => (await dedup.offsets(['payments']))[0]?.nextOffset;
  /** Simulates a failover that loses the transactions from `offset` on, none of which has stored an offset. */
  const lose = (offset: number) =>
    pool.query(`DELETE FROM ${table}_keys_0 WHERE namespace = $1 AND "offset" >= $2`, [namespace, offset]);
  return { dedup, namespace, at, checkpoint, process, stored, lose };
}

it('when offset writes are deferred, the Postgres store writes a partition’s first offset at once, and later offsets only when the consumer flushes them', async () => {
  const { dedup, at, process, checkpoint, stored } = readerOf();
  expect(await process(0, 1, 2, 5)).toBe('pppp');
  await dedup.processBatch([messageOf(6), messageOf(7, 'key 0'), messageOf(8)], () => {}, { at });
  expect(await stored()).toBe(1n);
  await checkpoint.store();
  expect(await stored()).toBe(9n);
});

it('when offset writes are deferred, the Postgres store still handles consecutive events on one connection, without returning it to the pool', async () => {
  // How long a connection has been held must not depend on this machine's speed.
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const { process, stored } = readerOf();
  await process(0);
  // The first message starts a retention check.
  await vi.waitUntil(() => pool.idleCount === pool.totalCount, { timeout: 30_000 });
  // A listener on the pool, or a `connect` in a subclass, would keep the store from holding a connection.
  const connect = vi.spyOn(Object.getPrototypeOf(pg.Pool.prototype) as pg.Pool, 'connect');
  onTestFinished(() => connect.mockRestore());
  expect(await process(1, 2, messageOf(3, 'key 0'), 4, 5, 6)).toBe('ppdppp');
  expect(connect).toHaveBeenCalledOnce();
  expect(await stored()).toBe(5n);
});

it.each([
  ['a new event', messageOf(3)],
  ['a duplicate', messageOf(3, 'key 0')],
])(
  'after a Postgres failover loses a committed transaction whose offset write was deferred, %s fails with STORE_BEHIND, and the stored offset does not advance',
  async (_, next) => {
    const { process, checkpoint, stored, lose } = readerOf();
    await process(0, 1, 2);
    await lose(2);
    expect(await process(next)).toBe('STORE_BEHIND');
    await checkpoint.store();
    expect(await stored()).toBe(1n);
    expect(await process(next)).toBe('STORE_BEHIND');
  },
);

it('after a Postgres failover loses a committed transaction whose offset write was deferred, the deduplicator fails later events with STORE_BEHIND, even after a forward seek', async () => {
  const { dedup, at, process, lose } = readerOf();
  await process(0, 1, 2);
  await lose(2);
  const [outcome] = await dedup.processBatch([messageOf(3), messageOf(4)], () => {}, { at });
  expect(outcome).toMatchObject({ error: { code: 'STORE_BEHIND' } });
  at.reader = 'b';
  expect(await process(9)).toBe('STORE_BEHIND');
});

it('after a Postgres failover loses an event’s transaction, the next event fails with STORE_BEHIND even if the lost idempotency key has been stored again since', async () => {
  const { dedup, process, lose } = readerOf();
  await process(0, 1, 2);
  await lose(1);
  // The key is claimed behind an event without a key, so no offset is stored and no loss is checked for.
  await dedup.processBatch([{ offset: 1 }, messageOf(2)], () => {}, { at: { topic: 'payments', partition: 0 } });
  expect(await process(3)).toBe('STORE_BEHIND');
});

it('the deduplicator does not defer the offset write of a duplicate, nor of the first event after an interruption such as a seek', async () => {
  const { at, process, checkpoint, stored } = readerOf();
  expect(await process(0, 1, messageOf(2, 'key 0'))).toBe('ppd');
  expect(await stored()).toBe(3n);
  await process(3, 4);
  checkpoint.interrupt();
  await process(6, 7);
  expect(await stored()).toBe(7n);
  at.reader = 'b';
  await process(5);
  await checkpoint.store();
  expect(await stored(), 'the old position is not stored after the new one').toBe(6n);
  await process(8);
  expect(await stored()).toBe(9n);
});

it('when a consumer flushes its deferred offset writes while an event is being handled, the next flush stores that event’s offset', async () => {
  const { dedup, at, process, checkpoint, stored } = readerOf();
  await process(0);
  for (const offset of [1, 2, 3]) {
    await dedup.process(messageOf(offset), () => checkpoint.store(), at);
    at.expectedOffset++;
  }
  await checkpoint.store();
  expect(await stored()).toBe(4n);
});

it.each([
  ['the new owner has stored a higher offset', { reader: 'b' }, [1, 2, 3, 4], 5n],
  ['the new owner has stored a lower offset after a log truncation', { reader: 'b' }, [messageOf(1, 'new')], 2n],
  ['the topic was recreated', { topicId: 'two' }, [messageOf(0, 'new')], 1n],
])(
  'a deferred offset write by a partition’s former owner has no effect if %s',
  async (_, changes, messages, expected) => {
    const stale = readerOf();
    await stale.process(0, 1, 2, 3);
    const owner = readerOf({ namespace: stale.namespace });
    Object.assign(owner.at, changes);
    await owner.process(...messages);
    await owner.checkpoint.store();
    await stale.checkpoint.store();
    expect(await owner.stored()).toBe(expected);
  },
);

it('the Postgres store writes several partitions’ deferred offsets in one synchronous commit, leaving out any partition whose last transaction Postgres has lost', async () => {
  const table = 'together';
  await postgresStore({ pool, table }).ensureSchema();
  const { dedup, at } = readerOf({ table });
  const checkpoints = [0, 1, 2].map(() => dedup.createCheckpoint!(() => false));
  for (const [partition, checkpoint] of checkpoints.entries()) {
    for (const offset of [0, 1]) {
      const position = { ...at, partition, checkpoint, expectedOffset: BigInt(offset) };
      await dedup.process(messageOf(offset, `${partition} ${offset}`), () => {}, position);
    }
  }
  await pool.query(`DELETE FROM together_keys_0 WHERE partition = 1 AND "offset" = 1;
    CREATE TABLE writes (id text, mode text);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
      'BEGIN INSERT INTO public.writes VALUES (pg_current_xact_id(), current_setting(''synchronous_commit'')); RETURN NEW; END';
    CREATE TRIGGER note AFTER UPDATE ON together_offsets FOR EACH ROW EXECUTE FUNCTION note()`);
  await Promise.all(checkpoints.map((each) => each.store()));
  expect((await dedup.offsets(['payments'])).map(({ nextOffset }) => nextOffset)).toEqual([2n, 1n, 2n]);
  expect((await pool.query('SELECT mode FROM writes GROUP BY id, mode')).rows).toEqual([{ mode: 'on' }]);
});

it('D8: while the Postgres store rotates its tables to expire old idempotency keys, events are processed without a false report of lost transactions (STORE_BEHIND)', async () => {
  const table = 'rotated';
  await postgresStore({ pool, table }).ensureSchema();
  const { process, checkpoint, stored } = readerOf({ table });
  await process(0);
  for (let epoch = 1; epoch <= 7; epoch++) {
    await pool.query('UPDATE rotated_state SET epoch = $1', [epoch]);
    expect(await process(epoch)).toBe('p');
  }
  expect(await stored()).toBe(1n);
  await checkpoint.store();
  expect(await stored()).toBe(8n);
});

it('when an event’s idempotency key expires after its offset was stored, the next event is processed without a false report of lost transactions (STORE_BEHIND)', async () => {
  const { process, checkpoint, lose } = readerOf();
  await process(0, 1);
  await checkpoint.store();
  await lose(0);
  expect(await process(2)).toBe('p');
});

it('the query that detects transactions lost in a failover uses no sequential scan, even if the table of idempotency keys was analyzed while empty', async () => {
  const table = 'analyzed';
  await postgresStore({ pool, table }).ensureSchema();
  await pool.query('VACUUM ANALYZE analyzed_keys_0');
  const scans = "SELECT pg_stat_get_xact_numscans('analyzed_keys_0'::regclass) AS scans";
  const lookUps = "SELECT analyzed_v6_has_key(0, '', '00', each) FROM generate_series(1, 9) AS each";
  const [before, , after] = (await pool.query(`${scans}; ${lookUps}; ${scans}`)) as unknown as pg.QueryResult[];
  expect(after!.rows).toEqual(before!.rows);
});

it('at serializable isolation, the Postgres store writes the offset in every transaction, even if the consumer asks to defer offset writes', async () => {
  const strict = new pg.Pool({
    connectionString: service.url,
    options: '-c default_transaction_isolation=serializable',
  });
  onTestFinished(() => strict.end());
  for (const { process, stored } of [readerOf({ isolationLevel: 'serializable' }), readerOf({ pool: strict })]) {
    await process(0, 1, 2);
    expect(await stored()).toBe(3n);
  }
});

it('when offset writes are deferred and a handler asks for serializable isolation, the deduplicator reruns the handler and stores that event’s offset at once', async () => {
  const { dedup, at, process, stored } = readerOf();
  await process(0, 1, 2);
  const strict = (_: unknown, { client }: { client: pg.PoolClient }) =>
    client.query('BEGIN ISOLATION LEVEL SERIALIZABLE').then(() => client.query('COMMIT'));
  expect(await dedup.process(messageOf(3), strict, at)).toMatchObject({ status: 'processed', attempt: 2 });
  expect(await stored()).toBe(4n);
});

it('a consumer cannot defer offset writes when retentionMs is so short that idempotency keys could expire before it restarts from a crash', () => {
  const store = postgresStore({ pool });
  const dedup = createDeduplicator({ store, namespace: 'brief', commitOffsets: true, retentionMs: 60_000 });
  expect(dedup.createCheckpoint).toBeUndefined();
});

it('after the restore of a backup with older tables, nothing is stored until they are migrated, and the loss is then found', async () => {
  const table = 'restored';
  const store = postgresStore({ pool, table });
  await store.ensureSchema();
  const { process, checkpoint } = readerOf({ table });
  await process(0, 1, 2);
  await pool.query('DROP FUNCTION restored_v6_has_key; DELETE FROM restored_keys_0 WHERE "offset" > 0');
  await expect(checkpoint.store()).rejects.toMatchObject({ code: 'STORE_SETUP' });
  expect(await process(3)).toBe('STORE_SETUP');
  await store.ensureSchema();
  await checkpoint.store();
  expect(await process(3)).toBe('STORE_BEHIND');
});

it('D6: a checkpoint reads each partition’s own row, and only if the database has its key', async () => {
  const { namespace, process } = readerOf();
  await readerOf().process(7);
  await process(0, 1);
  const store = postgresStore({ pool, table: 'shared' });
  const sql = `SELECT key, date_part('epoch', processed_at) * 1000 AS "processedAtMs" FROM shared_keys WHERE namespace = $1`;
  const [key] = (await pool.query(sql, [namespace])).rows;
  const offset = { topic: 'payments', topicId: 'one', partition: 0, nextOffset: 2n, reader: 'a', processedFrom: null };
  const partitions = [
    { offset: { ...offset, topic: 'refunds' }, key },
    { offset: { ...offset, partition: 1 }, key },
    { offset, key: { ...key, processedAtMs: key.processedAtMs + 2 } },
    { offset, key },
  ];
  const decide = vi.fn(() => []);
  await store.checkpoint!(namespace, partitions, decide);
  const row = { topic: 'payments', topicId: 'one', partition: 0, nextOffset: 1n, reader: 'a' };
  expect(decide.mock.calls).toEqual([[[null, null, null, row]]]);
});

it('D6: a checkpoint’s write keeps its reader and topic ID, does not move back, and fails if the row is behind', async () => {
  const { dedup, namespace, process } = readerOf();
  await process(0);
  const store = postgresStore({ pool, table: 'shared' });
  const row = { topic: 'payments', topicId: 'one', partition: 0, nextOffset: 5n, reader: 'b' };
  const write = (more: object) => store.checkpoint!(namespace, [], () => [{ ...row, processedFrom: null, ...more }]);
  await expect(write({ expectedOffset: 2n })).rejects.toMatchObject({
    cause: { message: 'the stored offset is only 1' },
  });
  await write({ expectedOffset: 1n });
  await write({ expectedOffset: 1n, nextOffset: 3n });
  expect(await dedup.offsets(['payments'])).toEqual([row]);
});

it('D8: a checkpoint finds its key in the tables of the current epoch', async () => {
  const table = 'later';
  await postgresStore({ pool, table }).ensureSchema();
  await pool.query('UPDATE later_state SET epoch = 2');
  const { process, checkpoint, stored } = readerOf({ table });
  await process(0, 1);
  await checkpoint.store();
  expect(await stored()).toBe(2n);
});
