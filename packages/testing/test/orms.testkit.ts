/** One service on each ORM, as its users set it up on a test bed. The file uses no test runner, so that several can run it. */
import assert from 'node:assert/strict';
import { PrismaPg } from '@prisma/adapter-pg';
import { type Client, joined, joinedPrisma, type PublishOptions } from '@sendonce/client';
import { generatePrismaClient } from '@sendonce/test-services/prisma';
import { newPrisma8 } from '@sendonce/test-services/prisma-8';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text } from 'drizzle-orm/pg-core';
import createKnex from 'knex';
import { Kysely, PostgresDialect } from 'kysely';
import type { Pool } from 'pg';
import { DataTypes, Sequelize } from 'sequelize';
import { DataSource, EntitySchema } from 'typeorm';
import type { TestBed } from '../src/index.ts';

type Leg = { run: string; leg: string };
type Transaction = NonNullable<PublishOptions['transaction']>;

export interface Orm {
  /** The client's option `postgres`, if that is not the bed's pool. */
  readonly postgres?: DataSource;
  transaction(work: (transaction: Transaction) => Promise<unknown>): Promise<unknown>;
  add(row: Leg, transaction?: Transaction): PromiseLike<unknown>;
  all(): PromiseLike<readonly unknown[]>;
  end?(): Promise<unknown>;
}

const table = 'CREATE TABLE legs (run text, leg text, PRIMARY KEY (run, leg))';

/** Each set-up creates its table. With `isJoined` false, it makes the mistake of leaving `joined` out. */
export const orms: Record<string, (pool: Pool & { readonly url: string }, isJoined: boolean) => Promise<Orm>> = {
  async Drizzle(pool, isJoined) {
    await pool.query(table);
    const db = joinedIf(isJoined, drizzle({ client: pool }));
    const legs = pgTable('legs', { run: text(), leg: text() });
    return {
      transaction: (work) => db.transaction(work),
      add: (row, on) => or(on, db).insert(legs).values(row),
      all: () => db.select().from(legs),
    };
  },
  async 'Prisma 7'(pool, isJoined) {
    await pool.query(table);
    const { PrismaClient, remove } = await generatePrismaClient();
    const db = joinedIf(isJoined, new PrismaClient({ adapter: new PrismaPg(pool) }));
    return {
      transaction: (work) => db.$transaction((on) => work(on as never), { maxWait: 60_000, timeout: 60_000 }),
      add: (data, on) => or(on, db).leg.create({ data }),
      all: () => db.$queryRawUnsafe('TABLE legs'),
      end: remove,
    };
  },
  async 'Prisma 8'(pool, isJoined) {
    await pool.query(table);
    const create = (pg: Pool) => newPrisma8(pg, { verifyContractSignature: false });
    const db = isJoined ? joinedPrisma(pool, create) : create(pool);
    return {
      transaction: (work) => db.transaction((on) => work(on as never)),
      add: (row, on) => or(on, db).orm.public.Leg.create(row),
      all: () => db.orm.public.Leg.all(),
    };
  },
  async Kysely(pool, isJoined) {
    await pool.query(table);
    const dialect = new PostgresDialect({ pool: joinedIf(isJoined, pool) });
    const db = joinedIf(isJoined, new Kysely<{ legs: Leg }>({ dialect }));
    return {
      transaction: (work) => db.transaction().execute(work),
      add: (row, on) => or(on, db).insertInto('legs').values(row).execute(),
      all: () => db.selectFrom('legs').selectAll().execute(),
      end: () => db.destroy(),
    };
  },
  async Knex({ url }, isJoined) {
    const db = joinedIf(isJoined, createKnex({ client: 'pg', connection: url }));
    await db.raw(table);
    return {
      transaction: (work) => db.transaction(work),
      add: (row, on) => or(on, db)('legs').insert(row),
      all: () => db('legs'),
      end: () => db.destroy(),
    };
  },
  async TypeORM({ url }, isJoined) {
    const column = { type: 'text', primary: true } as const;
    const legs = new EntitySchema<Leg>({ name: 'legs', columns: { run: column, leg: column } });
    const source = new DataSource({ type: 'postgres', url, entities: [legs], synchronize: true });
    const db = joinedIf(isJoined, await source.initialize());
    return {
      postgres: db,
      transaction: (work) => db.transaction(work),
      add: (row, on) => or(on, db.manager).insert(legs, row),
      all: () => db.manager.find(legs),
      end: () => db.destroy(),
    };
  },
  async Sequelize({ url }, isJoined) {
    const db = joinedIf(isJoined, new Sequelize(url, { logging: false }));
    const legs = db.define('leg', { run: DataTypes.TEXT, leg: DataTypes.TEXT });
    await db.sync();
    return {
      transaction: (work) => db.transaction(work),
      add: (row, transaction) => legs.create(row, { transaction: transaction as never }),
      all: () => legs.findAll(),
      end: () => db.close(),
    };
  },
};

const joinedIf = <T extends object>(isJoined: boolean, db: T): T => (isJoined ? joined(db as never) : db);
const or = <T>(transaction: Transaction | undefined, db: T): T => (transaction as T | undefined) ?? db;

export const topics = { runs: { partitions: 3 } };

export async function startService(bed: TestBed, pool: Pool, orm: Orm, rerunHandlers = false): Promise<Client> {
  const sendonce = await bed.client({ postgres: orm.postgres ?? pool, rerunHandlers });
  const handle = async ({ value }: { value: unknown }) => void (await orm.add({ run: String(value), leg: 'handler' }));
  await sendonce.consume({ groupId: 'g', topics: ['runs'], handle });
  return sendonce;
}

/** Always uses the same IDs, so that a second call needs a reset. */
export async function checkParallelRoutes(bed: TestBed, orm: Orm, sendonce: Client): Promise<void> {
  const route = (run: string) =>
    orm.transaction(async (transaction) => {
      await orm.add({ run, leg: 'route' }, transaction);
      await sendonce.publish({ topic: 'runs', key: run, value: run, idempotencyKey: run }, { transaction });
      if (run === 'b') throw new Error('refused');
    });
  const results = await Promise.allSettled(['a', 'b', 'c'].map(route));
  assert.deepEqual(
    results.map((each) => each.status === 'rejected' && each.reason.message),
    [false, 'refused', false],
  );
  await bed.idle();
  const rows = ((await orm.all()) as Leg[]).map(({ run, leg }) => `${run} ${leg}`);
  assert.deepEqual(rows.sort(), ['a handler', 'a route', 'c handler', 'c route']);
  assert.equal(bed.kafka.records('runs').length, 2);
}
