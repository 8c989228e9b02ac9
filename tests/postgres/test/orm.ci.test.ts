import { AsyncResource } from 'node:async_hooks';
import { PGlite, type Transaction } from '@electric-sql/pglite';
import { PrismaPg } from '@prisma/adapter-pg';
import { joined } from '@sendonce/client';
import { pgliteStore, postgresStore } from '@sendonce/consumer-dedup/postgres';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { type GeneratedPrisma, generatePrismaClient, type Prisma } from '@sendonce/test-services/prisma';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text } from 'drizzle-orm/pg-core';
import { drizzle as drizzlePglite } from 'drizzle-orm/pglite';
import { Kysely, PostgresDialect, sql } from 'kysely';
import pg from 'pg';
import { DataSource, type EntityManager, EntitySchema } from 'typeorm';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { latch } from '../../../packages/consumer-dedup/src/testing/latch.ts';
import { book, committed, createLegs, type Ledger, nothing } from './inner-transactions.testkit.ts';

interface Leg {
  run: string;
  leg: string;
}

const legs = pgTable('legs', { run: text().notNull(), leg: text().notNull() });
const legEntity = new EntitySchema<Leg>({
  name: 'legs',
  columns: { run: { type: 'text', primary: true }, leg: { type: 'text', primary: true } },
});

let service: PostgresService;
let pool: pg.Pool;
let ledger: Ledger<pg.PoolClient>;
let lite: PGlite;
let liteLedger: Ledger<Transaction>;
let dataSource: DataSource;
let generated: GeneratedPrisma;
let prisma: Prisma;
let drizzleDb: ReturnType<typeof drizzle>;
let kysely: Kysely<{ legs: Leg }>;

beforeAll(async () => {
  [service, generated] = await Promise.all([startPostgres(), generatePrismaClient()]);
  pool = new pg.Pool({ connectionString: service.url }).on('error', () => {});
  const store = postgresStore({ pool });
  await pool.query(createLegs);
  await store.ensureSchema();
  ledger = { store, database: pool };
  lite = await PGlite.create();
  const liteStore = pgliteStore<Transaction>({ db: lite });
  await lite.exec(createLegs);
  await liteStore.ensureSchema();
  liteLedger = { store: liteStore, database: lite };
  dataSource = joined(await new DataSource({ type: 'postgres', url: service.url, entities: [legEntity] }).initialize());
  prisma = joined(new generated.PrismaClient({ adapter: new PrismaPg(pool) }));
  drizzleDb = joined(drizzle({ client: pool }));
  kysely = joined(new Kysely({ dialect: new PostgresDialect({ pool: joined(pool) }) }));
});

afterAll(async () => {
  await Promise.all([dataSource.destroy(), pool.end(), lite.close(), generated.remove()]);
  await service.close();
});

/** What the tests do with each ORM. */
interface Orm {
  write(leg: Leg): Promise<unknown>;
  raw(statement: string): Promise<unknown>;
  transaction(work: (inner: Orm) => Promise<unknown>): Promise<unknown>;
}

function drizzleOrm(db: Pick<ReturnType<typeof drizzle>, 'insert' | 'execute' | 'transaction'>): Orm {
  return {
    write: (leg) => db.insert(legs).values(leg).execute(),
    raw: (statement) => db.execute(statement).execute(),
    transaction: (work) => db.transaction((tx) => work(drizzleOrm(tx))),
  };
}

function kyselyOrm(db: Kysely<{ legs: Leg }>): Orm {
  return {
    write: (leg) => db.insertInto('legs').values(leg).execute(),
    raw: (statement) => sql.raw(statement).execute(db),
    transaction: (work) => db.transaction().execute((tx) => work(kyselyOrm(tx))),
  };
}

function typeormOrm(manager: EntityManager): Orm {
  return {
    // Starts and commits a transaction of its own.
    write: (leg) => manager.save(legEntity, leg),
    raw: (statement) => manager.query(statement),
    transaction: (work) => manager.transaction((inner) => work(typeormOrm(inner))),
  };
}

function prismaOrm(tx: Prisma): Orm {
  return {
    write: async (data) => tx.leg.create({ data }),
    raw: async (statement) => tx.$queryRawUnsafe(statement),
    transaction: (work) => tx.$transaction((inner) => work(prismaOrm(inner))),
  };
}

type Bridge<Client> = (client: Client, work: (orm: Orm) => Promise<unknown>) => Promise<unknown>;

const recipes: Readonly<Record<string, Bridge<unknown>>> = {
  Drizzle: (_, work) => work(drizzleOrm(drizzleDb)),
  Kysely: (_, work) => work(kyselyOrm(kysely)),
  TypeORM: (_, work) => work(typeormOrm(dataSource.manager)),
  Prisma: (_, work) => work(prismaOrm(prisma)),
};

const bridges: Readonly<Record<string, Bridge<pg.PoolClient>>> = {
  ...recipes,
  'Drizzle on the handler’s client': (client, work) => work(drizzleOrm(drizzle(client))),
};

const decline = (): Promise<never> => Promise.reject(new Error('declined'));

describe.each(Object.entries(bridges))('D3: when a handler writes through %s', (_, bridge) => {
  const bookWith = (work: (orm: Orm, leg: (name: string) => Leg) => Promise<unknown>) =>
    book(ledger, ({ client, run }) => bridge(client, (orm) => work(orm, (leg) => ({ run, leg }))));

  it('the store commits both of the handler’s writes with the idempotency key, or nothing if the handler throws between the writes', async () => {
    const pay = (between: () => unknown) =>
      bookWith(async (orm, leg) => {
        await orm.transaction((tx) => tx.write(leg('debit')));
        await between();
        await orm.write(leg('credit'));
      });
    expect(await pay(decline)).toEqual(nothing('handler: declined'));
    expect(await pay(() => undefined)).toEqual(committed('credit', 'debit'));
  });

  it('a failed inner transaction does not undo the handler’s other writes', async () => {
    const booked = await bookWith(async (orm, leg) => {
      await orm.write(leg('debit'));
      await expect(orm.transaction((tx) => tx.write(leg('fee')).then(decline))).rejects.toThrow('declined');
      await expect(orm.transaction((tx) => tx.write(leg('tax')).then(() => tx.raw('SELECT 1/0')))).rejects.toThrow();
      await orm.write(leg('credit'));
    });
    expect(booked).toEqual(committed('credit', 'debit'));
  });

  it('the store commits the handler’s concurrent writes together', async () => {
    const booked = await bookWith((orm, leg) => Promise.all([orm.write(leg('debit')), orm.write(leg('credit'))]));
    expect(booked).toEqual(committed('credit', 'debit'));
  });

  it('the store commits the handler’s writes even though a concurrent handler throws and is rolled back', async () => {
    const bothWrote = latch();
    let written = 0;
    const pay = (end: () => unknown) =>
      bookWith(async (orm, leg) => {
        await orm.write(leg('debit'));
        if (++written === 2) bothWrote.open();
        await bothWrote.opened;
        await orm.write(leg('credit'));
        await end();
      });
    expect(await Promise.all([pay(decline), pay(() => undefined)])).toEqual([
      nothing('handler: declined'),
      committed('credit', 'debit'),
    ]);
  });

  it('a connection lost between two writes fails the event with STORE_UNAVAILABLE, and nothing is committed', async () => {
    const booked = await bookWith((orm, leg) =>
      orm.transaction(async (tx) => {
        await tx.write(leg('debit'));
        await tx.raw('SELECT pg_terminate_backend(pg_backend_pid())');
        await tx.write(leg('credit'));
      }),
    );
    expect(booked).toEqual(nothing('store: STORE_UNAVAILABLE'));
  });

  it('the deduplicator runs the handler again after a serialization failure', async () => {
    let calls = 0;
    const booked = await bookWith((orm, leg) =>
      orm.transaction(async (tx) => {
        await tx.write(leg('debit'));
        if (++calls === 1) await tx.raw('DO $$ BEGIN RAISE serialization_failure; END $$');
      }),
    );
    expect([booked, calls]).toEqual([committed('debit'), 2]);
  });

  it('a write made after the handler has failed rejects, because the transaction has ended', async () => {
    const late: (() => Promise<unknown>)[] = [];
    await bookWith(async (orm, leg) => late.push(AsyncResource.bind(() => orm.write(leg('late')))) && decline());
    const error = (await late[0]!().catch((caught: unknown) => caught)) as Error;
    expect(`${error.message} ${error.cause}`).toMatch(/has ended|already closed/);
  });
});

describe.each(Object.entries(recipes))('D3: when a handler writes through %s on PGlite', (_, recipe) => {
  it('the store commits the handler’s writes with the idempotency key, but not the writes of a failed inner transaction', async () => {
    const pay = (end: () => unknown) =>
      book(liteLedger, ({ client, run }) =>
        recipe(client, async (orm) => {
          await Promise.all([orm.write({ run, leg: 'debit' }), orm.write({ run, leg: 'credit' })]);
          await expect(orm.transaction((tx) => tx.write({ run, leg: 'fee' }).then(decline))).rejects.toThrow(
            'declined',
          );
          await expect(orm.transaction((tx) => tx.raw('SELECT 1/0'))).rejects.toThrow();
          await end();
        }),
      );
    expect([await pay(decline), await pay(() => undefined)]).toEqual([
      nothing('handler: declined'),
      committed('credit', 'debit'),
    ]);
  });
});

describe('PGlite compared with pg', () => {
  const select = `SELECT 1 AS int, 2::int8 AS big, '{3,NULL}'::int8[] AS bigs, 1.50 AS amount, true AS flag, NULL AS none,
    '\\x00ff'::bytea AS bytes, '2024-02-29'::date AS day, '2024-02-29 10:00:00.5'::timestamp AS local,
    '2024-02-29 10:00+02'::timestamptz AS instant, '{"a":[1]}'::jsonb AS json, '{a,"b c"}'::text[] AS texts`;
  const readings: Readonly<Record<string, () => Promise<unknown>>> = {
    // Drizzle returns times as the server's text, which depends on its time zone.
    'values read through Drizzle': async () =>
      ((await drizzleDb.execute(`SET LOCAL TimeZone = 'UTC'; ${select}`)) as unknown as pg.QueryResult[])[1]!.rows,
    'values read through Kysely': async () => (await sql.raw(select).execute(kysely)).rows,
    'values read through Prisma': async () => prisma.$queryRawUnsafe(`${select}`),
    'query parameters': async () => {
      const date = new Date(2024, 1, 29, 10);
      const values = [date, date, Buffer.from([0, 255]), { a: 1 }, '{"b":2}', [['a"\\', null]], 'true', 2n ** 60n];
      const text =
        'SELECT $1::timestamp a, $2::timestamptz b, $3::bytea c, $4::jsonb d, $5::json e, $6::text[] f, $7::bool g, $8::int8 h';
      return (await joined(pool).query(text, values)).rows;
    },
    'affected rows': async () => {
      await kysely
        .insertInto('legs')
        .values(['a', 'b'].map((leg) => ({ run: 'counted', leg })))
        .execute();
      return kysely.deleteFrom('legs').where('run', '=', 'counted').execute();
    },
  };

  it.each(Object.entries(readings))(
    'a handler’s queries give the same results on both (compared: %s)',
    async (_, read) => {
      const results: unknown[] = [];
      const handle = async () => results.push(await read());
      expect([await book(ledger, handle), await book(liteLedger, handle)]).toEqual([committed(), committed()]);
      expect(results[1]).toEqual(results[0]);
    },
  );
});

describe('D3: the ORM adapters for the handler’s transaction', () => {
  it('when a joined ORM nests two transactions and the inner one fails, the outer one’s writes still commit', async () => {
    const booked = await book(ledger, ({ run }) => {
      const db = kyselyOrm(kysely);
      return db.transaction(async (tx) => {
        await tx.write({ run, leg: 'debit' });
        await db.transaction((inner) => inner.write({ run, leg: 'fee' }).then(decline)).catch(() => undefined);
        await tx.write({ run, leg: 'credit' });
      });
    });
    expect(booked).toEqual(committed('credit', 'debit'));
  });

  it('with only the pool joined, the event fails with TRANSACTION_MISUSED if rolling back an inner transaction would also undo a write from outside that transaction', async () => {
    const booked = await book(ledger, async ({ run }) => {
      const db = drizzleOrm(drizzle(joined(pool)));
      const failing = db.transaction(async (tx) => {
        await tx.write({ run, leg: 'fee' });
        await db.write({ run, leg: 'debit' }).then(decline);
      });
      await failing.catch(() => undefined);
    });
    expect(booked).toEqual(nothing('handler: TRANSACTION_MISUSED'));
  });

  it('when a handler opens a serializable transaction through Drizzle, TypeORM or Prisma, Postgres runs its queries at that isolation level', async () => {
    const levels: unknown[] = [];
    const show = 'SHOW transaction_isolation';
    await book(ledger, () =>
      drizzleDb.transaction(async (tx) => levels.push(...(await tx.execute(show)).rows), {
        isolationLevel: 'serializable',
      }),
    );
    await book(ledger, () =>
      dataSource.manager.transaction('SERIALIZABLE', async (tx) => levels.push(...(await tx.query(show)))),
    );
    await book(ledger, () =>
      prisma.$transaction(async (inner) => levels.push(...(await inner.$queryRawUnsafe(show))), {
        isolationLevel: 'Serializable',
      }),
    );
    expect(levels).toEqual(Array(3).fill({ transaction_isolation: 'serializable' }));
  });

  it('Drizzle’s own PGlite driver also writes inside the handler’s transaction', async () => {
    const pay = (end: () => unknown) =>
      book(liteLedger, async ({ client, run }) => {
        const orm = drizzlePglite({ client: client as unknown as PGlite });
        await orm.transaction((tx) => tx.insert(legs).values({ run, leg: 'debit' }));
        await orm.transaction((tx) => tx.insert(legs).values({ run, leg: 'fee' }).then(decline)).catch(() => undefined);
        await end();
      });
    expect([await pay(decline), await pay(() => undefined)]).toEqual([
      nothing('handler: declined'),
      committed('debit'),
    ]);
  });
});
