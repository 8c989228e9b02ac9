import { AsyncLocalStorage } from 'node:async_hooks';
import { PGlite } from '@electric-sql/pglite';
import { MikroORM } from '@mikro-orm/postgresql';
import { PrismaPg } from '@prisma/adapter-pg';
import { createConsumer } from '@sendonce/consumer';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { pgliteStore, postgresStore } from '@sendonce/consumer-dedup/postgres';
import type { ProducerRecord } from '@sendonce/producer-core';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { type GeneratedPrisma, generatePrismaClient } from '@sendonce/test-services/prisma';
import { newPrisma8 } from '@sendonce/test-services/prisma-8';
import { drizzle } from 'drizzle-orm/node-postgres';
import knex from 'knex';
import { CamelCasePlugin, Kysely, PostgresDialect } from 'kysely';
import type pg from 'pg';
import postgres from 'postgres';
import { Sequelize } from 'sequelize';
import { DataSource } from 'typeorm';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createOutbox, type OutboxClient, outboxSchemaSql } from '../src/index.ts';
import { begin, eventually, inTransaction, newTable, openPool, quiet, setUp } from './setup.testkit.ts';

let service: PostgresService;
let pool: pg.Pool;
let dataSource: DataSource;
let generated: GeneratedPrisma;

beforeAll(async () => {
  [service, generated] = await Promise.all([
    startPostgres({ settings: { max_prepared_transactions: '3' } }),
    generatePrismaClient(),
  ]);
  pool = openPool(service.url);
  dataSource = await new DataSource({ type: 'postgres', url: service.url }).initialize();
});

afterAll(async () => {
  await Promise.all([dataSource.destroy(), pool.end(), generated.remove()]);
  await service.close();
});

const record = (value: string): ProducerRecord => ({ topic: 'a', key: 'k', value });
const delayed = (value: string) => ({ ...record(value), headers: { 'idempotency-key': value }, delayMs: 3_600_000 });
const message = (key: string) => ({ offset: '0', key: null, value: 'v', headers: { 'idempotency-key': key } });
const source = { topic: 'a', partition: 0 };

type Work = (client: OutboxClient) => Promise<void>;
type Library = () => { readonly root: object; transaction(work: Work): Promise<unknown> };

const libraries: Readonly<Record<string, Library>> = {
  pg: () => ({ root: pool, transaction: (work) => inTransaction(pool, work) }),
  Drizzle: () => {
    const db = drizzle(pool);
    return { root: db, transaction: (work) => db.transaction((tx) => work(tx)) };
  },
  Kysely: () => {
    const db = new Kysely({ dialect: new PostgresDialect({ pool }), plugins: [new CamelCasePlugin()] });
    return { root: db, transaction: (work) => db.transaction().execute((tx) => work(tx)) };
  },
  TypeORM: () => ({ root: dataSource.manager, transaction: (work) => dataSource.transaction((tx) => work(tx)) }),
  Prisma: () => {
    const prisma = new generated.PrismaClient({ adapter: new PrismaPg(pool) });
    return { root: prisma, transaction: (work) => prisma.$transaction(work, { timeout: 60_000, maxWait: 60_000 }) };
  },
  'Prisma 8': () => {
    const db = newPrisma8(pool);
    return { root: db, transaction: (work) => db.transaction((tx) => work(tx)) };
  },
  Knex: () => {
    const db = knex({ client: 'pg', connection: service.url, pool: { min: 0, max: 1 } });
    onTestFinished(() => db.destroy());
    return { root: db, transaction: (work) => db.transaction((trx) => work(trx)) };
  },
  Sequelize: () => {
    const db = new Sequelize(service.url, { logging: false, pool: { max: 1 } });
    onTestFinished(() => db.close());
    return { root: db, transaction: (work) => db.transaction((transaction) => work(transaction)) };
  },
  MikroORM: () => {
    const orm = new MikroORM({ clientUrl: service.url, discovery: { warnWhenNoEntities: false }, pool: { max: 1 } });
    onTestFinished(() => orm.close());
    return { root: orm.em, transaction: (work) => orm.em.fork().transactional((em) => work(em)) };
  },
  'postgres.js': () => {
    const sql = postgres(service.url, { transform: postgres.camel });
    onTestFinished(() => sql.end());
    return { root: sql, transaction: (work) => sql.begin((tx) => work(tx)) };
  },
};

const recipes: Readonly<Record<string, (client: pg.PoolClient, work: Work) => Promise<unknown>>> = {
  Drizzle: (client, work) => work(drizzle(client)),
  'a transaction of Drizzle': (client, work) => drizzle(client).transaction((tx) => work(tx)),
};

/** A function whose promises resolve when it has been called twice. */
function bothArrived(): () => Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let count = 0;
  return () => {
    if (++count === 2) resolve();
    return promise;
  };
}

describe('O1: add', () => {
  it.each(Object.keys(libraries))('commits and rolls back with a transaction of %s, and needs one', async (name) => {
    const { outbox, relay, sent, backlog } = await setUp(pool);
    const { root, transaction } = libraries[name]!();
    const failing = transaction(async (tx) => {
      await outbox.add(tx, record('rolled back'));
      await outbox.add(tx, delayed('rolled back'));
      throw new Error('declined');
    });
    await expect(failing).rejects.toThrow('declined');
    await expect(outbox.add(root as OutboxClient, record('outside'))).rejects.toMatchObject({
      code: 'OUTBOX_NO_TRANSACTION',
    });
    await transaction(async (tx) => {
      await Promise.all([outbox.add(tx, record('1')), outbox.add(tx, [record('2'), record('3')])]);
      await outbox.add(tx, [record('4'), delayed('5'), delayed('cancelled')]);
      expect([await outbox.cancel(tx, 'cancelled'), await outbox.cancel(tx, 'unknown')]).toEqual([true, false]);
    });
    await outbox.makeDue();
    await relay();
    await backlog(0);
    expect(sent).toEqual(['1', '2', '3', '4', '5']);
  });

  it.each(Object.keys(libraries))('says what to do if its table is missing, through %s', async (name) => {
    const outbox = createOutbox({ pool, table: newTable() });
    await expect(libraries[name]!().transaction((tx) => outbox.add(tx, record('1')))).rejects.toMatchObject({
      code: 'OUTBOX_NOT_MIGRATED',
      message: expect.stringContaining('ensureSchema()'),
    });
  });

  it.each(['Knex', 'Sequelize', 'MikroORM', 'Prisma 8'])(
    'refuses an ended transaction of %s whose connection is in use again',
    async (name) => {
      const { outbox } = await setUp(pool);
      const { transaction } = libraries[name]!();
      const ended: OutboxClient[] = [];
      await transaction(async (tx) => void ended.push(tx));
      await transaction(async (tx) => {
        await outbox.add(tx, record('1'));
        await expect(outbox.add(ended[0]!, record('late'))).rejects.toMatchObject({ code: 'OUTBOX_NO_TRANSACTION' });
      });
      expect((await outbox.stats()).backlog).toBe(1);
    },
  );

  it('writes nothing with a client before BEGIN, or after an unawaited call was overtaken by ROLLBACK', async () => {
    const { outbox } = await setUp(pool);
    const client = await begin(pool, 'SELECT 1');
    await expect(outbox.add(client, record('1'))).rejects.toMatchObject({ code: 'OUTBOX_NO_TRANSACTION' });
    await client.query('BEGIN');
    const adding = outbox.add(client, record('2'));
    const next = client.query('ROLLBACK; BEGIN; SELECT pg_current_xact_id()');
    await expect(adding).rejects.toMatchObject({ code: 'OUTBOX_NO_TRANSACTION' });
    await next;
    await client.query('COMMIT');
    expect(await outbox.stats()).toEqual({ backlog: 0, oldestAgeMs: 0, delayed: 0, failedRows: 0, failed: [] });
  });

  it('follows savepoints', async () => {
    const { outbox, relay, sent, backlog } = await setUp(pool);
    await inTransaction(pool, async (client) => {
      await client.query('SAVEPOINT one');
      await outbox.add(client, record('undone'));
      await client.query('ROLLBACK TO one');
      await outbox.add(client, record('kept'));
    });
    await relay();
    await backlog(0);
    expect(sent).toEqual(['kept']);
  });

  it('commits with the key of a deduplication handler', async () => {
    const { outbox, relay, sent, backlog } = await setUp(pool);
    const store = postgresStore({ pool, table: newTable() });
    await store.ensureSchema();
    const dedup = createDeduplicator({ store, namespace: 'test', logger: quiet });
    onTestFinished(() => dedup.close());
    const handle = async (_: unknown, { client }: { client: pg.PoolClient }): Promise<void> => {
      await outbox.add(client, record('1'));
      await drizzle(client).transaction((tx) => outbox.add(tx, record('2')));
    };
    const failing = await dedup.process(
      message('x'),
      (...given) => handle(...given).then(() => Promise.reject(new Error('declined'))),
      source,
    );
    const outcomes = [
      failing,
      await dedup.process(message('x'), handle, source),
      await dedup.process(message('x'), handle, source),
    ];
    expect(outcomes.map(({ status }) => status)).toEqual(['failed', 'processed', 'duplicate']);
    await relay();
    await backlog(0);
    expect(sent).toEqual(['1', '2']);
  });

  it.each(Object.keys(recipes))('derives the keys of the handler’s client through %s', async (name) => {
    const { outbox, table } = await setUp(pool);
    const keysOf = async (add: (client: pg.PoolClient, work: Work) => Promise<unknown>): Promise<unknown[]> => {
      const store = postgresStore({ pool, table: newTable() });
      await store.ensureSchema();
      await using dedup = createDeduplicator({ store, namespace: 'test', logger: quiet });
      // Each handler's records are added in the async context of the other, as a shared queue may do.
      const contexts = new Map<string, ReturnType<typeof AsyncLocalStorage.snapshot>>();
      const [started, added] = [bothArrived(), bothArrived()];
      const handle = (id: string, other: string) =>
        dedup.process(
          message(id),
          async (_, { client }) => {
            contexts.set(id, AsyncLocalStorage.snapshot());
            await started();
            await contexts.get(other)!(add, client, async (tx: OutboxClient) => {
              await Promise.all([outbox.add(tx, record(`${id}1`)), outbox.add(tx, record(`${id}2`))]);
            }).finally(added);
            await outbox.add(client, record(`${id}3`));
          },
          source,
        );
      await Promise.all([handle('x', 'y'), handle('y', 'x')]);
      const taken = `WITH taken AS (DELETE FROM ${table} RETURNING *) SELECT value::text, headers FROM taken ORDER BY 1`;
      return (await pool.query(taken)).rows;
    };
    const direct = await keysOf((client, work) => work(client));
    expect(direct).toHaveLength(6);
    expect(await keysOf(recipes[name]!)).toEqual(direct);
  });

  it('works with PGlite, also in a deduplication handler', async () => {
    const db = await PGlite.create();
    onTestFinished(() => db.close());
    const { outbox, relay, sent, backlog } = await setUp(pool, {}, { pool: undefined, db });
    await expect(outbox.add(db, record('outside'))).rejects.toMatchObject({ code: 'OUTBOX_NO_TRANSACTION' });
    // A relay shares the one session, where it would see uncommitted rows.
    await db.exec('BEGIN');
    await expect(outbox.add(db, record('after BEGIN'))).rejects.toMatchObject({ code: 'OUTBOX_NO_TRANSACTION' });
    await db.exec('ROLLBACK');
    await relay();
    await db.transaction((tx) => outbox.add(tx, record('rolled back')).then(() => tx.rollback()));
    await db.transaction((tx) => outbox.add(tx, record('1')));
    const store = pgliteStore({ db });
    await store.ensureSchema();
    const dedup = createDeduplicator({ store, namespace: 'test', logger: quiet });
    await dedup.process(message('x'), (_, { client }) => outbox.add(client, record('2')), source);
    await dedup.close();
    await backlog(0);
    expect(sent).toEqual(['1', '2']);
  });

  it('refuses invalid records and leaves the transaction usable', async () => {
    const { outbox } = await setUp(pool);
    const invalid: readonly [object, string][] = [
      [{ value: { amount: 1 } }, 'CONFIG'],
      [{ value: undefined }, 'CONFIG'],
      [{ topic: 'a\0b' }, 'CONFIG'],
      [{ topic: '..' }, 'CONFIG'],
      [{ partition: 2 ** 31 }, 'CONFIG'],
      [{ timestamp: 1.5 }, 'CONFIG'],
      [{ headers: { count: 1 } }, 'CONFIG'],
      [{ headers: { 'idempotency-key': ' ' } }, 'CONFIG'],
      [{ headers: { 'idempotency-key': ['one', 'two'] } }, 'CONFIG'],
      [{ value: Buffer.alloc(1_048_576) }, 'RECORD_TOO_LARGE'],
    ];
    await inTransaction(pool, async (client) => {
      for (const [fields, code] of invalid) {
        await expect(outbox.add(client, [record('valid'), { ...record('1'), ...fields }])).rejects.toMatchObject({
          code,
        });
      }
      await expect(outbox.add({} as OutboxClient, record('1'))).rejects.toMatchObject({ fields: ['client'] });
      await outbox.add(client, record('2'));
    });
    expect((await outbox.stats()).backlog).toBe(1);
  });

  it('keeps every field of a record', async () => {
    const { commit, relay, cluster, backlog } = await setUp(pool, { topics: { a: { partitions: 3 } } });
    const bytes = Uint8Array.from({ length: 300 }, (_, index) => index).subarray(7);
    const timestamp = Date.now() - 1_000;
    const headers = [
      ['h', "'\\\0é😀"],
      ['h', bytes],
      ['h\0', null],
      ['h', ''],
      ['idempotency-key', 'mine'],
    ] as const;
    const values = [bytes, null, '', '{"b": 1,  "a": "\\u0000"}', 'a\0b', Buffer.alloc(900_000, 1)];
    await commit(...values.map((value) => ({ topic: 'a', key: bytes, value, headers, partition: 2, timestamp })));
    await relay();
    await backlog(0);
    const hex = (given: string | Uint8Array | null): string | null =>
      given === null ? null : Buffer.from(given).toString('hex');
    const stored: unknown[] = [];
    await using consumer = cluster.consumer({ groupId: 'reader', topics: ['a'] });
    for await (const each of consumer) {
      const pairs = each.headers.map(([name, value]) => [name, hex(value)]);
      if (
        stored.push([each.partition, Number(each.timestamp), hex(each.key), hex(each.value), pairs]) === values.length
      )
        break;
    }
    const pairs = headers.map(([name, value]) => [name, hex(value)]);
    expect(stored).toEqual(values.map((value) => [2, timestamp, hex(bytes), hex(value), pairs]));
  });

  it('gives each record a key by which the default deduplicator recognises a resend', async () => {
    const { commit, relay, cluster, table, backlog, sent } = await setUp(pool);
    await commit(record('1'), { ...record('1'), headers: { 'idempotency-key': null } });
    await pool.query(
      `INSERT INTO ${table} (topic, key, value, headers) SELECT topic, key, value, headers FROM ${table}`,
    );
    await commit(record('last'));
    await relay();
    await backlog(0);
    const store = postgresStore({ pool, table: newTable() });
    await store.ensureSchema();
    const handled: string[] = [];
    const dedup = createDeduplicator({ store, namespace: 'test', logger: quiet });
    onTestFinished(() => dedup.close());
    await using _consumer = await createConsumer({
      transport: cluster.transport(),
      groupId: 'ledger',
      topics: ['a'],
      dedup,
      logger: quiet,
      handle: ({ value }) => void handled.push(String(value)),
    });
    await eventually(() => expect(handled).toEqual(['1', '1', 'last']));
    expect(sent).toHaveLength(5);
  });

  it('causes no conflict between serializable transactions', async () => {
    const { outbox } = await setUp(pool);
    const clients = await Promise.all([1, 2, 3].map(() => begin(pool, 'BEGIN ISOLATION LEVEL SERIALIZABLE')));
    for (const client of clients) await outbox.add(client, [record('1'), record('2')]);
    // Runs the trigger in all of them before any commits, as overlapping commits do.
    for (const [index, client] of clients.entries()) await client.query(`PREPARE TRANSACTION '${index}'`);
    for (const index of clients.keys()) await pool.query(`COMMIT PREPARED '${index}'`);
    expect((await outbox.stats()).backlog).toBe(6);
  });
});

describe('migrations', () => {
  it('can run in many instances at once, and accept a later version', async () => {
    const table = newTable();
    const outbox = createOutbox({ pool, table });
    await expect(outbox.stats()).rejects.toMatchObject({ code: 'OUTBOX_NOT_MIGRATED' });
    await Promise.all(Array.from({ length: 8 }, () => outbox.ensureSchema()));
    await pool.query(`INSERT INTO ${table}_versions VALUES (99)`);
    await pool.query(outboxSchemaSql(table));
    expect((await pool.query(`SELECT version FROM ${table}_versions ORDER BY 1`)).rows).toEqual([
      { version: 1 },
      { version: 2 },
      { version: 3 },
      { version: 4 },
      { version: 99 },
    ]);
  });

  it('run again after all tables were dropped', async () => {
    const { outbox, table, commit } = await setUp(pool);
    await pool.query(`DROP TABLE ${table}, ${table}_lease, ${table}_versions`);
    await outbox.ensureSchema();
    await commit(record('1'));
    expect((await pool.query(`SELECT id FROM ${table}`)).rows).toEqual([{ id: '1' }]);
  });

  it('do not adopt another table of the same name', async () => {
    const table = newTable();
    await pool.query(`CREATE TABLE ${table} (id int)`);
    await expect(createOutbox({ pool, table }).ensureSchema()).rejects.toThrow('already exists');
  });

  it('leave the documented grants sufficient', async () => {
    const role = newTable();
    await pool.query(`CREATE SCHEMA ${role}; CREATE ROLE ${role}; GRANT USAGE ON SCHEMA ${role} TO ${role}`);
    const table = `${role}.Events`;
    const name = (suffix: string): string => `${role}."Events${suffix}"`;
    await pool.query(outboxSchemaSql(table));
    await pool.query(`GRANT INSERT ON ${name('')} TO ${role}; GRANT SELECT ON ${name('_versions')} TO ${role}`);
    const limited = openPool(service.url, { options: `-c role=${role}` });
    onTestFinished(() => limited.end());
    const { commit, relay, sent, backlog } = await setUp(limited, {}, { table });
    await commit(record('1'));
    await pool.query(
      `GRANT SELECT, UPDATE, DELETE ON ${name('')} TO ${role}; GRANT SELECT, INSERT, UPDATE ON ${name('_lease')} TO ${role};
      GRANT SELECT ON ${name('_commit_seq')} TO ${role}`,
    );
    await relay();
    await backlog(0);
    expect(sent).toEqual(['1']);
  });
});
