import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PGlite } from '@electric-sql/pglite';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { messageOf } from '../testing/messages.ts';
import { pgliteStore } from './index.ts';
import { tableNames } from './names.ts';
import { schemaSql } from './schema.ts';

let db: PGlite;
beforeAll(async () => {
  db = await PGlite.create();
}, 60_000);
afterAll(() => db.close());

it('the shipped migration is what ensureSchema() runs, for the default table', async () => {
  const shipped = join(import.meta.dirname, '..', '..', 'migrations', 'postgres.sql');
  await expect(schemaSql(tableNames())).toMatchFileSnapshot(shipped);
});

it('the first version’s tables keep their keys, and its consumers go on beside those of this version', async () => {
  const first = await readFile(join(import.meta.dirname, '..', '..', 'test', 'migrations', 'first.sql'), 'utf8');
  await db.exec(first.replaceAll('sendonce_dedup', 'first'));
  const claimAsBefore = async (key: string): Promise<unknown> => {
    const claim = `SELECT "first_claim_0"(0, '1000', 'ledger', ARRAY['${key}']::bytea[], ARRAY[NULL]::bytea[], ARRAY['payments'], ARRAY[0], ARRAY[0]::int8[], ARRAY[NULL]::text[]) AS answer`;
    const { rows } = await db.query<{ answer: { taken: number } }>(claim);
    return rows[0]?.answer.taken;
  };
  expect(await claimAsBefore('a')).toBe(1);
  const store = pgliteStore({ db, table: 'first' });
  const dedup = createDeduplicator({ store, namespace: 'ledger', scope: 'namespace' });
  await expect(dedup.ready()).rejects.toThrow(/run ensureSchema\(\) or the migration/);
  await store.ensureSchema();
  const process = async (key: string) => (await dedup.process(messageOf(key), () => undefined)).status;
  expect([await process('a'), await process('b')]).toEqual(['duplicate', 'processed']);
  expect([await claimAsBefore('b'), await claimAsBefore('c')]).toEqual([0, 1]);
  expect(await process('c')).toBe('duplicate');
});

it('tables of before offsets had a topic’s id and a reader get them, and keep what they hold', async () => {
  const store = pgliteStore({ db, table: 'early' });
  await store.ensureSchema();
  await db.exec(`ALTER TABLE early_offsets DROP COLUMN topic_id, DROP COLUMN reader;
    INSERT INTO early_offsets (namespace, topic, partition, next_offset) VALUES ('ledger', 'payments', 3, 42)`);
  await store.ensureSchema();
  await store.ensureSchema();
  expect(await store.offsets('ledger', ['payments'])).toEqual([
    { topic: 'payments', topicId: null, partition: 3, nextOffset: 42n, reader: null },
  ]);
});

it('the README’s statements rename keys of before they had a topic, so that what was processed then is known', async () => {
  const readme = await readFile(join(import.meta.dirname, '..', '..', 'README.md'), 'utf8');
  const [, rename] = /```sql\n(UPDATE [^`]+)```/.exec(readme)!;
  const store = pgliteStore({ db });
  await store.ensureSchema();
  const process = (scope: 'namespace' | 'topic') =>
    createDeduplicator({ store, namespace: 'ledger', scope }).process(messageOf('order-7'), () => undefined);
  expect((await process('namespace')).status).toBe('processed');
  await db.exec(rename!);
  expect((await process('topic')).status).toBe('duplicate');
});
