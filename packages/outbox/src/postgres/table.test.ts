/** The statements by which a relay reads and deletes rows, and holds the lease. */
import { PGlite } from '@electric-sql/pglite';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { beforeAllIds, type ReadRequest, type StoredRow } from '../model/rows.ts';
import { tableNames } from './names.ts';
import { pgliteDatabase } from './run-statements.ts';
import { OutboxTable } from './table.ts';

const db = new PGlite();
const names = tableNames('events');
const table = new OutboxTable(pgliteDatabase(db), names);
const hour = 3_600_000;

beforeAll(() => table.migrate());
beforeEach(async () => {
  await db.exec(`DELETE FROM events; DELETE FROM events_lease; DELETE FROM events_v4_delayed;
    ALTER SEQUENCE events_commit_seq RESTART`);
  await table.lease('me', hour);
});
afterAll(() => db.close());

type Given = readonly [id: number, key?: string | null, topic?: string, microseconds?: number];

/** Inserts rows of 10 bytes with these IDs. By default they have one stamp, as rows that are written in one microsecond do. */
async function insert(...rows: readonly Given[]): Promise<void> {
  for (const [id, key = 'k', topic = 'a', microseconds = 7] of rows) {
    await db.query(
      `INSERT INTO events (id, topic, key, value, headers, created_at)
      VALUES ($1, $2, $3::text::bytea, '1234567', '[]', timestamptz 'epoch' + $4::int * interval '1 microsecond')`,
      [id, topic, key, microseconds],
    );
  }
}

const everything: ReadRequest = {
  ...{ afterId: beforeAllIds, maxRows: 100, maxBytes: 1e6 },
  ...{ exceptRows: [], exceptTopics: [], exceptKeys: [], onlyKey: null, onlyQuietKeys: false },
};
const read = async (request: Partial<ReadRequest> = {}) =>
  (await table.read('me', { ...everything, ...request }, null))!;
const idsOf = async (request: Partial<ReadRequest> = {}) => (await read(request)).rows.map(({ id }) => id);
const idsWhere = async (condition = 'true') =>
  (await db.query<{ id: number }>(`SELECT id FROM events WHERE ${condition} ORDER BY id`)).rows.map(({ id }) => id);
const position = async () => ({ holder: 'me', revision: (await read()).revision });
const refusalOf = (row: StoredRow) => [{ row, error: new Error('refused') }];
const fail = (id: number) => db.exec(`UPDATE events SET failed_at = now() WHERE id = ${id}`);
const expireLease = () => db.exec("UPDATE events_lease SET expires_at = clock_timestamp() - interval '1 ms'");

describe('O3: a read returns', () => {
  it('the oldest rows above the cursor, up to its limits, and at least one', async () => {
    await insert([10], [9], [3], [2], [1]);
    expect(await idsOf()).toEqual([1, 2, 3, 9, 10]);
    expect(await idsOf({ afterId: 1, maxRows: 2 })).toEqual([2, 3]);
    for (const [maxBytes, ids] of [
      [1, [1]],
      [20, [1, 2]],
      [21, [1, 2, 3]],
    ] as const)
      expect(await idsOf({ maxBytes })).toEqual(ids);
  });

  it('no row that the relay has, but one that has got the same ID after a failover', async () => {
    await insert([1], [2], [3]);
    const exceptRows = (await read()).rows.slice(0, 2);
    await db.exec('DELETE FROM events WHERE id = 2');
    await insert([2, 'k', 'a', 8]);
    expect(await idsOf({ exceptRows })).toEqual([2, 3]);
  });

  it('every row but those of the topics and keys that it leaves out', async () => {
    await insert([1, 'k'], [2, 'j'], [3, null], [4, 'k', 'b']);
    const key = { topic: 'a', key: btoa('k') };
    expect(await idsOf({ exceptTopics: ['a'] })).toEqual([4]);
    expect(await idsOf({ exceptKeys: [key] })).toEqual([2, 3, 4]);
    expect(await idsOf({ onlyKey: key })).toEqual([1]);
  });

  it('all of a quiet key’s rows, and none of a busy one’s', async () => {
    await insert(...Array.from({ length: 17 }, (_, index): Given => [index + 1]), [18, 'k', 'b'], [19, 'j'], [20, 'j']);
    expect(await idsOf({ onlyQuietKeys: true })).toEqual([18, 19, 20]);
    expect(await idsOf({ onlyQuietKeys: true, afterId: 18 })).toEqual([19, 20]);
  });

  it('no failed row, and none behind one of its topic and key, until that is retried', async () => {
    await insert([1], [2], [3, 'j'], [4, 'k', 'b'], [5, null], [6, null]);
    expect(await idsOf()).toHaveLength(6);
    await Promise.all([fail(1), fail(5)]);
    const before = await read();
    expect(before.rows.map(({ id }) => id)).toEqual([3, 4, 6]);
    expect(await table.idRange()).toEqual({ firstId: 1, firstDueId: 3, lastId: 6 });
    expect([(await table.hasDueRowUpTo(2)).result, (await table.hasDueRowUpTo(3)).result]).toEqual([false, true]);
    expect([await table.countUpTo(2), await table.retry({ id: '1' }), await idsOf()]).toEqual([2, 1, [1, 2, 3, 4, 6]]);
    expect((await read()).revision).not.toBe(before.revision);
  });

  it('nothing to a relay without the lease', async () => {
    await insert([1]);
    expect(await table.read('other', everything, null)).toBeNull();
  });
});

it('O6: a read moves only the delayed rows that are due, once, and in the order of their times', async () => {
  await db.exec(`INSERT INTO events_v4_delayed (digest, due_at, topic, headers)
    SELECT name::bytea, now() + seconds * interval '1 s', name, '[]'
    FROM (VALUES ('third', -1), ('second', -2), ('first', -3), ('early', 60)) given (name, seconds)`);
  const move = async () => (await table.read('me', everything, { maxRows: 2, maxBytes: 1e6 }))!.moved;
  expect([await move(), await move(), await move()]).toMatchObject([
    { rows: 2, hasMore: true },
    { rows: 1 },
    { rows: 0 },
  ]);
  expect((await read()).rows.map(({ topic }) => topic)).toEqual(['first', 'second', 'third']);
  expect((await table.stats()).delayed).toBe(1);
});

describe('O2: a deletion', () => {
  it('removes exactly the acknowledged rows, however far apart they are', async () => {
    await insert([1], [2], [3], [4], [5], [500], [501], [502]);
    await table.remove((await read()).rows.filter(({ id }) => [2, 4, 500, 501].includes(id)).reverse());
    expect(await idsWhere()).toEqual([1, 3, 5, 502]);
  });

  it('spares a row that has got an acknowledged row’s ID after a failover, and so does a mark as failed', async () => {
    await insert([1]);
    const { rows } = await read();
    await db.exec('DELETE FROM events');
    await insert([1, 'k', 'a', 8]);
    await table.remove(rows);
    await table.markFailed(await position(), refusalOf(rows[0]!));
    expect(await idsOf()).toEqual([1]);
  });
});

it('only the holder of the lease marks a row as failed, and only that row', async () => {
  await insert([1], [2, 'j'], [3, 'i']);
  const [before, refused] = [await position(), refusalOf((await read()).rows[1]!)];
  await table.markFailed({ ...before, holder: 'other' }, refused);
  expect([await idsWhere('failed_at IS NOT NULL'), await position()]).toEqual([[], before]);
  const revision = await table.markFailed(before, refused);
  expect([await idsWhere('failed_at IS NOT NULL'), await position()]).toEqual([[2], { holder: 'me', revision }]);
  expect(revision).not.toBe(before.revision);
});

describe('O2: settling IDs', () => {
  const takeId = () => db.exec("SELECT nextval('events_commit_seq')");

  it('changes the revision only if there is a new ID, which a failover could lose', async () => {
    const before = await position();
    expect(await table.committers(before, 0)).toEqual({ lastId: 0, transactions: [], revision: before.revision });
    await takeId();
    const { lastId, revision } = await table.committers(before, 0);
    expect([lastId, revision === before.revision, await position()]).toEqual([1, false, { holder: 'me', revision }]);
    expect(await table.committers(await position(), 1)).toMatchObject({ revision });
  });

  it('gives a revision that an operator’s change after a failover does not repeat', async () => {
    await Promise.all([takeId(), insert([1])]);
    const before = await position();
    const { revision } = await table.committers(before, 0);
    await db.exec(`UPDATE events_lease SET revision = ${before.revision}`);
    await table.discard({ id: '1' });
    expect((await read()).revision).not.toBe(revision);
  });

  it('does not hide an operator’s change from the relay', async () => {
    await Promise.all([takeId(), insert([1])]);
    const before = await position();
    await table.discard({ id: '1' });
    const { revision } = await table.committers(before, 0);
    expect([revision, (await read()).revision === revision]).toEqual([before.revision, false]);
  });
});

describe('O7: the lease', () => {
  it('is renewed by its holder, and passes to another relay only once it has expired', async () => {
    const revision = Number((await read()).revision);
    expect([await table.lease('other', hour), await table.isLeaseTaken('other')]).toEqual([null, true]);
    await expireLease();
    expect(await table.lease('me', hour)).toEqual({ isRenewal: true, revision });
    expect(await table.lease('me', hour)).toEqual({ isRenewal: true, revision });
    expect([await table.lease('other', hour), await table.isLeaseTaken('me')]).toEqual([null, false]);
    await expireLease();
    expect(await table.isLeaseTaken('other')).toBe(false);
    expect(await table.lease('other', hour)).toEqual({ isRenewal: false, revision: revision + 1 });
    expect(await table.lease('me', hour)).toBeNull();
  });

  it('does not count as taken on a read-only server, so that a standby learns that it could not take over', async () => {
    await db.exec('SET default_transaction_read_only = on');
    onTestFinished(async () => void (await db.exec('RESET default_transaction_read_only')));
    expect(await table.isLeaseTaken('other')).toBe(false);
  });

  it('lasts for its term from the last renewal', async () => {
    await table.lease('me', 10 * hour);
    const { rows } = await db.query(
      'SELECT round(extract(epoch FROM expires_at - now()) / 3600)::int AS hours FROM events_lease',
    );
    expect(rows).toEqual([{ hours: 10 }]);
  });

  it('is released only by its holder, who then reads nothing, and is free at once', async () => {
    const revision = Number((await read()).revision);
    expect([await table.release('other'), await table.lease('other', hour)]).toEqual([null, null]);
    expect([await table.release('me'), await read()]).toEqual([revision, null]);
    expect(await table.lease('me', hour)).toEqual({ isRenewal: false, revision: revision + 1 });
  });
});
