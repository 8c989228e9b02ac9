import { PGlite } from '@electric-sql/pglite';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { tableNames } from './names.ts';
import { pgliteDatabase } from './run-statements.ts';
import { OutboxTable } from './table.ts';

const db = new PGlite();
const table = new OutboxTable(pgliteDatabase(db), tableNames('outbox'));
const { producers } = table;
const first = { holder: 'first', topic: 'users', incarnation: 'cluster topic' };
const second = { ...first, holder: 'second' };
let epoch: number;

beforeAll(() => db.exec('CREATE ROLE service'));
beforeEach(async () => {
  await db.exec('RESET ROLE; DROP TABLE IF EXISTS outbox_v7_producer');
  await table.migrate();
  await db.exec('DELETE FROM outbox_lease');
  await table.lease('first', 60_000);
  ({ epoch } = (await producers.begin(first, 2n ** 60n + 1n))!);
});
afterAll(() => db.close());

describe('O7: a stored producer ID', () => {
  it('is continued by the next holder of the lease, and no longer by the former', async () => {
    await expect(producers.next(second)).rejects.toMatchObject({ code: 'WITHDRAWN' });
    expect(await producers.next(first)).toEqual({ producerId: 2n ** 60n + 1n, epoch: epoch + 1 });
    await table.release('first');
    await table.lease('second', 60_000);
    await expect(producers.next(first)).rejects.toMatchObject({ code: 'WITHDRAWN' });
    await expect(producers.begin(first, 8n)).rejects.toMatchObject({ code: 'WITHDRAWN' });
    expect(await producers.next(second)).toEqual({ producerId: 2n ** 60n + 1n, epoch: epoch + 2 });
  });

  it('is not continued for another topic, topic ID or cluster', async () => {
    expect(await producers.next({ ...first, topic: 'orders' })).toBeNull();
    expect(await producers.next({ ...first, incarnation: 'cluster recreated' })).toBeNull();
  });

  it('is replaced after its last epoch', async () => {
    await db.exec(`UPDATE outbox_v7_producer
      SET epoch = 32766, origin = regexp_replace(origin, '\\d+$', pg_current_xact_id()::xid::text)`);
    expect([(await producers.next(first))?.epoch, await producers.next(first)]).toEqual([32_767, null]);
    const begun = await producers.begin(first, 8n);
    expect(await producers.next(first)).toEqual({ producerId: 8n, epoch: begun!.epoch + 1 });
  });

  it('is not continued after an older row was restored into the same table', async () => {
    await db.exec('CREATE TEMP TABLE dump AS TABLE outbox_v7_producer');
    await producers.next(first);
    await db.exec('TRUNCATE outbox_v7_producer; INSERT INTO outbox_v7_producer TABLE dump');
    expect(await producers.next(first)).toBeNull();
  });

  it('is not continued in a copy of the server’s files', async () => {
    const copy = await db.clone();
    onTestFinished(() => copy.close());
    expect(await new OutboxTable(pgliteDatabase(copy), table.names).producers.next(first)).toBeNull();
  });

  it('is in no log, so that a crash, a standby or a subscriber has no older epoch', async () => {
    const { rows } = await db.query("SELECT relpersistence FROM pg_class WHERE relname = 'outbox_v7_producer'");
    expect(rows).toEqual([{ relpersistence: 'u' }]);
  });
});

it('a role that has the lease’s privileges gets them for a new table, and does without one that it may not use', async () => {
  await db.exec('GRANT SELECT, INSERT, UPDATE ON outbox_lease, outbox_versions TO service');
  await db.exec('DROP TABLE outbox_v7_producer; SET ROLE service');
  await table.migrate();
  expect([await producers.next(first), await producers.begin(first, 8n)]).toEqual([null, null]);
  await db.exec('RESET ROLE');
  await table.migrate();
  await db.exec('SET ROLE service');
  expect(await producers.begin(first, 8n)).toMatchObject({ producerId: 8n });
  await db.exec('RESET ROLE; REVOKE UPDATE ON outbox_v7_producer FROM service; SET ROLE service');
  expect([await producers.next(first), await producers.begin(first, 9n)]).toEqual([null, null]);
});
