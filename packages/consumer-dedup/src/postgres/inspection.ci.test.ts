import { PGlite } from '@electric-sql/pglite';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { messageOf } from '../testing/messages.ts';
import { pgliteStore } from './index.ts';
import { latestVersion } from './schema.ts';

let db: PGlite;
beforeAll(async () => {
  db = await PGlite.create();
}, 60_000);
afterEach(async () => {
  vi.restoreAllMocks();
  await db.exec('RESET ROLE; DROP SCHEMA IF EXISTS own CASCADE');
});
afterAll(() => db.close());

const open = () => pgliteStore({ db, table: 'own.d' });

async function statusOf(key: string): Promise<string> {
  await using dedup = createDeduplicator({ store: open(), namespace: 'ledger' });
  await dedup.ready();
  return (await dedup.process(messageOf(key), () => undefined)).status;
}

async function damaged(sql: string): Promise<void> {
  await open().ensureSchema();
  expect(await statusOf('a')).toBe('processed');
  await db.exec(sql);
}

describe('ensureSchema()', () => {
  it('raises the schema version from 0 to the latest, as inspectSchema() reports even in a read-only session', async () => {
    const versions = { requiredVersion: latestVersion, latestVersion };
    expect(await open().inspectSchema!()).toEqual({ ...versions, version: 0, missing: [], retentionMs: null });
    await damaged('SELECT 1');
    await db.exec('SET default_transaction_read_only = on');
    const status = await open().inspectSchema!().finally(() => db.exec('RESET default_transaction_read_only'));
    expect(status).toEqual({ ...versions, version: latestVersion, missing: [], retentionMs: 604_800_000 });
  });

  it('needs the CREATE privilege on the database only if the Postgres schema does not exist yet', async () => {
    await db.exec('CREATE ROLE service; SET ROLE service');
    await expect(open().ensureSchema()).rejects.toThrow(/The schema "own" does not exist/);
    await db.exec('RESET ROLE; CREATE SCHEMA own AUTHORIZATION service; SET ROLE service');
    await open().ensureSchema();
    expect(await statusOf('a')).toBe('processed');
  });

  it.each([
    ['DROP VIEW own.d_keys', 'view "own"."d_keys"'],
    ['DROP FUNCTION own.d_v3_claim_0', 'function "own"."d_v3_claim_0"'],
    ['ALTER TABLE own.d_keys_0 DROP CONSTRAINT d_keys_0_pkey', 'the primary key of "own"."d_keys_0"'],
    ['ALTER TABLE own.d_state DROP CONSTRAINT d_state_pkey', 'the primary key of "own"."d_state"'],
    ['DROP TABLE own.d_keys_1 CASCADE', 'table "own"."d_keys_1"'],
    [
      'DROP TABLE own.d_epoch_0, own.d_offsets, own.d_retentions, own.d_versions, own.d_surveys, own.d_v4_groups',
      'table "own"."d_offsets"',
    ],
  ])('repairs the damage done by "%s", and keeps the stored idempotency keys', async (sql, missing) => {
    await damaged(sql);
    expect((await open().inspectSchema!()).missing).toContain(missing);
    await open().ensureSchema();
    expect(await open().inspectSchema!()).toMatchObject({ version: latestVersion, missing: [] });
    expect([await statusOf('a'), await statusOf('b')]).toEqual(['duplicate', 'processed']);
  });

  it.each([
    ['DROP TABLE own.d_keys_0 CASCADE', 'table "own"."d_keys_0"'],
    ['UPDATE own.d_state SET epoch = 2; DROP TABLE own.d_keys_0 CASCADE', 'table "own"."d_keys_0"'],
    ['DROP TABLE own.d_state', 'table "own"."d_state"'],
    ['DELETE FROM own.d_state', 'the row of "own"."d_state"'],
    ['ALTER TABLE own.d_keys_0 DROP COLUMN fingerprint CASCADE', 'column fingerprint of "own"."d_keys_0"'],
    [
      'ALTER TABLE own.d_keys_0 DROP CONSTRAINT d_keys_0_pkey; INSERT INTO own.d_keys_0 TABLE own.d_keys_0',
      'the primary key (key, namespace) of "own"."d_keys_0"',
    ],
  ])(
    'fails with STORE_SETUP and names what is missing when it cannot repair the damage done by: %s',
    async (sql, missing) => {
      await damaged(sql);
      await expect(open().ensureSchema()).rejects.toMatchObject({
        code: 'STORE_SETUP',
        message: expect.stringContaining(missing),
      });
    },
  );

  it('makes the store usable again after its tables were truncated, as test suites do between tests', async () => {
    await damaged('TRUNCATE own.d_keys_0, own.d_state, own.d_versions, own.d_retentions');
    await open().ensureSchema();
    expect(await statusOf('a')).toBe('processed');
  });

  it('warns when it recreates tables that were all dropped', async () => {
    const warning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    await damaged('DROP TABLE own.d_keys_0, own.d_keys_1, own.d_keys_2, own.d_state CASCADE');
    await open().ensureSchema();
    await open().ensureSchema();
    expect(warning.mock.calls).toMatchObject([[expect.any(String), { code: 'SENDONCE_KEYS_LOST' }]]);
    expect(await statusOf('a')).toBe('processed');
  });
});

it('the Postgres store refuses to open if the primary key that detects duplicates is missing', async () => {
  await damaged('ALTER TABLE own.d_keys_0 DROP CONSTRAINT d_keys_0_pkey');
  await expect(statusOf('a')).rejects.toThrow(/primary key of "own"."d_keys_0" is missing/);
});

it('the Postgres store’s withTransaction() commits its callback’s writes, or rolls them back if the callback throws, even without the deduplication tables', async () => {
  await db.exec('CREATE SCHEMA own; CREATE TABLE own.entries (name text)');
  const failure = new Error('declined');
  const pay = (name: string) =>
    open().withTransaction!(async (client) => {
      await client.exec(`BEGIN; INSERT INTO own.entries VALUES ('${name}'); COMMIT`);
      if (name === 'declined') throw failure;
      return name;
    });
  expect(await pay('accepted')).toBe('accepted');
  await expect(pay('declined')).rejects.toBe(failure);
  expect((await db.query('TABLE own.entries')).rows).toEqual([{ name: 'accepted' }]);
});
