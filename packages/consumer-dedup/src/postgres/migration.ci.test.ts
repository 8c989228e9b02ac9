import { hash } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PGlite } from '@electric-sql/pglite';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { messageOf } from '../testing/messages.ts';
import { pgliteStore } from './index.ts';
import { tableNames } from './names.ts';
import { migrations, schemaSql, schemaVersion } from './schema.ts';

let db: PGlite;
beforeAll(async () => {
  db = await PGlite.create();
}, 60_000);
afterAll(() => db.close());

const lastMigration = migrations.at(-1)!.version;
const shipped = join(import.meta.dirname, '..', '..', 'migrations');
const fileOf = (version: number): string => join(shipped, 'postgres', `${String(version).padStart(3, '0')}.sql`);
const run = async (version: number, table: string): Promise<unknown> =>
  db.exec((await readFile(fileOf(version), 'utf8')).replaceAll('sendonce_dedup', table));
const versionsOf = async (table: string): Promise<number[]> =>
  (await db.query<{ version: number }>(`SELECT version FROM ${table}_versions ORDER BY 1`)).rows.map((r) => r.version);
const ledgerOn = (table: string) => createDeduplicator({ store: pgliteStore({ db, table }), namespace: 'ledger' });

/** SHA-256 of each released migration. A release adds its lines; no line ever changes. */
const released = [
  [1, '027e439c4364cd5c1192df400076bd106495716777dca3e3f07c9c0fd35f1bf4'],
  [2, '701084cbfaba44e305239eb79545a77ec220979c4dcd1121f76bb5c2be994a59'],
  [3, 'f994c47345c19e8febcd28fa8f0595e9da1fb9a67fcbfbdf2f452efa68cfcfe8'],
  [4, '012fc8040b23b84c15a44dac5d32dbe6b2660a1838e7f7dd4db6db2df8b0de2e'],
  [5, 'd21e69098a6e644b3e4889b28d780f109568af143b53f56a9b94f57ceb224169'],
  [6, '327bde289085df3013d13de30c950c5a602c0924bb7dc4210ce394090bdf50e2'],
  [7, 'ffd802e4e8f55635a2bcc2d500d60a540e5f9190ee3b11ea19f1b7c88e17e7b1'],
  [8, '0e0ec4338cda40cd9c1fe49bc2976c25c9fae1c9febedf239512441c2ed7c692'],
  [9, '0a4ccf08c3e168e979cb13ba833345c8cc3c96d4dbd06df2ee873b9c732bc2a6'],
] as const;

it.each(released)('the SQL file of migration %i has not changed since its release', async (version, sha256) => {
  expect(hash('sha256', await readFile(fileOf(version)))).toBe(sha256);
});

it('the shipped SQL files match what ensureSchema() runs for the default table, and are numbered without gaps', async () => {
  await expect(schemaSql(tableNames())).toMatchFileSnapshot(join(shipped, 'postgres.sql'));
  for (const [index, { version, sql }] of migrations.entries()) {
    expect(version).toBe(index + 2);
    await expect(sql(tableNames())).toMatchFileSnapshot(fileOf(version));
  }
  expect((await readdir(join(shipped, 'postgres'))).length).toBeLessThanOrEqual(lastMigration);
});

it.each([
  ['an empty database', 'from_none', []],
  ['schema version 1', 'from_1', [1]],
  ['schema version 2', 'from_2', [2]],
])('ensureSchema() records each migration that it applies, starting from %s', async (_, table, before) => {
  for (const version of before) await run(version, table);
  await pgliteStore({ db, table }).ensureSchema();
  await pgliteStore({ db, table }).ensureSchema();
  const applied = migrations.filter(({ isUnrecorded }) => !isUnrecorded).map(({ version }) => version);
  for (const epoch of tableNames(table).epochs) expect((await db.query(`TABLE ${epoch}`)).fields).toHaveLength(1);
  expect(await versionsOf(table)).toEqual(before[0] === 1 ? [1, ...applied] : applied);
});

it('the numbered migration files can be applied one by one, up to the current schema version', async () => {
  for (let version = 1; version <= lastMigration; version++) await run(version, 'stepwise');
  expect((await versionsOf('stepwise')).at(-1)).toBe(schemaVersion);
});

it.each([1, 2])(
  'when an earlier sendonce release reruns schema migration %i after a downgrade, the current SQL functions and the stored idempotency keys stay intact',
  async (version) => {
    const table = `rollback_${version}`;
    await pgliteStore({ db, table }).ensureSchema();
    const definitions = async () =>
      (
        await db.query('SELECT pg_get_functiondef(name::regproc) FROM unnest($1::text[]) AS name', [
          tableNames(table).claims,
        ])
      ).rows;
    const before = await definitions();
    await ledgerOn(table).process(messageOf('a'), () => undefined);
    await run(version, table);
    expect(await definitions()).toEqual(before);
    expect((await ledgerOn(table).process(messageOf('a'), () => undefined)).status).toBe('duplicate');
  },
);

it.each([2, 3, 4])(
  'when the role that owns the tables opens the store at schema version %i, the store migrates them to the latest version',
  async (last) => {
    const table = `implicit_${last}`;
    for (let version = 2; version <= last; version++) await run(version, table);
    await ledgerOn(table).ready();
    expect((await versionsOf(table)).at(-1)).toBe(schemaVersion);
  },
);

it.each([3, 4, 5, 6, 7, 8])(
  'a role that does not own the tables is refused at schema version %i, and handles events once the owner has migrated',
  async (last) => {
    const table = `behind_${last}`;
    for (let version = 2; version <= last; version++) await run(version, table);
    await db.exec(`CREATE ROLE ${table}; GRANT ALL ON SCHEMA public TO ${table};
      GRANT ALL ON ALL TABLES IN SCHEMA public TO ${table}; SET ROLE ${table}`);
    try {
      const dedup = ledgerOn(table);
      const refusal = { code: 'STORE_SETUP', message: expect.stringMatching(/version 9.*sendonce migrate/) };
      await expect(pgliteStore({ db, table }).ensureSchema()).rejects.toMatchObject(refusal);
      expect(await dedup.process(messageOf('a'), () => undefined)).toMatchObject({ status: 'failed', error: refusal });
      await db.exec('RESET ROLE');
      expect((await versionsOf(table)).at(-1)).toBe(Math.min(last, schemaVersion));
      await pgliteStore({ db, table }).ensureSchema();
      await db.exec(`SET ROLE ${table}`);
      expect((await dedup.process(messageOf('a'), () => undefined)).status).toBe('processed');
    } finally {
      await db.exec('RESET ROLE');
    }
  },
);

it.each([
  ['FUNCTION', 'v5_claim'],
  ['TABLE', 'v9_home'],
])('a role that may not use the %s %s is refused at the start, with the command that grants it', async (kind, name) => {
  const table = `revoked_${name}`;
  await pgliteStore({ db, table }).ensureSchema();
  await db.exec(`CREATE ROLE ${table}; GRANT ALL ON ALL TABLES IN SCHEMA public TO ${table};
    REVOKE ALL ON ${kind} ${table}_${name} FROM PUBLIC, ${table}; SET ROLE ${table}`);
  try {
    await expect(ledgerOn(table).ready()).rejects.toThrow(new RegExp(`${name}.*sendonce migrate --grant`));
  } finally {
    await db.exec('RESET ROLE');
  }
});

it('when the function that claims idempotency keys is dropped, events fail until ensureSchema() has restored it', async () => {
  const store = pgliteStore({ db, table: 'restored' });
  await store.ensureSchema();
  const dedup = ledgerOn('restored');
  const process = async (key: string) => (await dedup.process(messageOf(key), () => undefined)).status;
  await process('a');
  await db.exec('DROP FUNCTION restored_v5_claim');
  expect([await process('b'), await process('b')]).toEqual(['failed', 'failed']);
  await store.ensureSchema();
  expect([await process('b'), await process('a')]).toEqual(['processed', 'duplicate']);
});

it('a non-owner role cannot open tables that lack a required migration, and needs no new grants once the owner has applied it', async () => {
  await run(2, 'granted');
  await db.exec(
    'CREATE ROLE service; GRANT SELECT, INSERT, UPDATE, DELETE, TRUNCATE ON ALL TABLES IN SCHEMA public TO service',
  );
  try {
    await db.exec('SET ROLE service');
    await expect(ledgerOn('granted').ready()).rejects.toThrow(/run ensureSchema\(\) or the migration/);
    await db.exec('RESET ROLE');
    await pgliteStore({ db, table: 'granted' }).ensureSchema();
    await db.exec('SET ROLE service');
    expect((await ledgerOn('granted').process(messageOf('a'), () => undefined)).status).toBe('processed');
  } finally {
    await db.exec('RESET ROLE');
  }
});

it('after a superuser has migrated the tables, the role that owns them can still use them and run ensureSchema()', async () => {
  await db.exec('CREATE ROLE keeper; ALTER SCHEMA public OWNER TO keeper; SET ROLE keeper');
  try {
    await run(2, 'kept');
    await db.exec('RESET ROLE');
    await pgliteStore({ db, table: 'kept' }).ensureSchema();
    await db.exec('SET ROLE keeper');
    await pgliteStore({ db, table: 'kept' }).ensureSchema();
    expect((await ledgerOn('kept').process(messageOf('a'), () => undefined)).status).toBe('processed');
  } finally {
    await db.exec('RESET ROLE');
  }
});

it('a deduplicator processes events even if a later sendonce release has migrated the tables to a newer schema version', async () => {
  await pgliteStore({ db, table: 'later' }).ensureSchema();
  await db.exec(`INSERT INTO later_versions (version) VALUES (${schemaVersion + 1})`);
  expect((await ledgerOn('later').process(messageOf('a'), () => undefined)).status).toBe('processed');
});

it('after ensureSchema() migrates the tables of sendonce’s first release, that release’s handled events are duplicates', async () => {
  await run(1, 'first');
  const claimAsBefore = async (key: string): Promise<unknown> => {
    const sql = `SELECT "first_claim_0"(0, '1000', 'ledger', ARRAY['${key}']::bytea[], ARRAY[NULL]::bytea[], ARRAY['payments'], ARRAY[0], ARRAY[0]::int8[], ARRAY[NULL]::text[]) AS claim`;
    const { rows } = await db.query<{ claim: { taken: number } }>(sql);
    return rows[0]?.claim.taken;
  };
  expect(await claimAsBefore('a')).toBe(1);
  const store = pgliteStore({ db, table: 'first' });
  const dedup = createDeduplicator({ store, namespace: 'ledger', scope: 'namespace' });
  await expect(dedup.ready()).rejects.toThrow(/run ensureSchema\(\) or the migration/);
  await store.ensureSchema();
  const process = async (key: string) => (await dedup.process(messageOf(key), () => undefined)).status;
  expect([await process('a'), await process('b')]).toEqual(['duplicate', 'processed']);
});

it('ensureSchema() adds the topic_id and reader columns to an older offsets table, and keeps its rows', async () => {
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
