/** Application-wide ORM objects, with and without `joined`. */
import { PGlite } from '@electric-sql/pglite';
import { createPostgreSqlTypeParsers, defineEntity, MikroORM, p, RequestContext } from '@mikro-orm/postgresql';
import { PrismaPg } from '@prisma/adapter-pg';
import { joined, outside } from '@sendonce/client';
import { type GeneratedPrisma, generatePrismaClient } from '@sendonce/test-services/prisma';
import knex from 'knex';
import { PostgresDialect } from 'kysely';
import { types as pgTypes, TypeOverrides } from 'pg';
import { DataSource } from 'typeorm';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { order, start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { barrier, itJoins, itLosesNoUnawaitedWork, legsTable, startService } from './joined.testkit.ts';
import { itMarksCallbacks } from './joined-callbacks.testkit.ts';
import { create, openTypeorm, typeormLeg, usingPrisma } from './joined-orms.testkit.ts';
import { prisma8With } from './joined-prisma-8.testkit.ts';
import { describeQueryBuilders } from './joined-query-builders-suite.testkit.ts';

const newDatabase = useDatabases();

describeQueryBuilders(newDatabase);

describe('Knex on a joined pool', () => {
  itJoins(newDatabase, ({ pool }, wrap) => {
    const db = knex({ client: 'pg', connectionPool: wrap(pool) });
    return {
      add: (run, leg, on = db) => on('legs').insert({ run, leg }),
      has: (run, leg) => db('legs').where({ run, leg }).first(),
      transaction: (work) => db.transaction(work),
    };
  });
});

describe('MikroORM', () => {
  const Leg = defineEntity({ name: 'Legs', properties: { run: p.text().primary(), leg: p.text().primary() } });
  const ormOn = (pool, dbName, entity = Leg) =>
    new MikroORM({ dbName, entities: [entity], driverOptions: new PostgresDialect({ pool }) });
  const open = ({ pool, name }, wrap) => using(wrap(ormOn(wrap(pool), name)));
  function using({ em: root }) {
    return {
      root,
      add: (run, leg, em = root.fork()) => em.persist(em.create(Leg, { run, leg })).flush(),
      has: (run, leg) => root.fork().findOne(Leg, { run, leg }),
      transaction: (work) => root.fork().transactional(work),
    };
  }
  itJoins(newDatabase, open, { showsLine: false });
  itMarksCallbacks(newDatabase, open);
  itLosesNoUnawaitedWork(newDatabase, open);

  it('on a joined pool alone, has one effect, but makes handlers take turns', async () => {
    const onPool = ({ pool, name }, wrap) => using(ormOn(wrap(pool), name));
    const { handle, add, legs, warnings } = await startService(newDatabase, onPool);
    await handle('a', async (id, { attempt }) => {
      await add(id, `${attempt}`);
      if (attempt === 1) throw new Error('interrupted');
    });
    expect(await legs()).toEqual(['a2']);
    expect(warnings()).toContain('SENDONCE_TAKING_TURNS');
  });

  it('takes no turns with a transaction that has no callback', async () => {
    const { handle, add, root, legs, warnings } = await startService(newDatabase, open);
    await handle('ab', async (id) => {
      const em = root.fork();
      await em.begin();
      await add(id, '1', em);
      await em.commit();
    });
    expect([await legs(), warnings()]).toEqual([['a1', 'b1'], []]);
  });

  describe('from init(), joined twice and reconnected, with a subscriber that sends SQL before BEGIN', () =>
    itMarksCallbacks(newDatabase, async ({ pool, name }) => {
      // Reconnecting ends the dialect's pool, which the test still needs.
      const lasting = { connect: () => joined(pool).connect(), end: async () => {} };
      const subscribers = [{ beforeTransactionStart: () => joined(pool).query('SELECT 1') }];
      const driverOptions = new PostgresDialect({ pool: lasting });
      const orm = joined(joined(await MikroORM.init({ dbName: name, entities: [Leg], subscribers, driverOptions })));
      await orm.reconnect();
      return using(orm);
    }));

  it('refuses to write through its own pool in a transaction, or to read from a replica’s', async () => {
    const { sendonce, pool, name, url, legs } = await startService(newDatabase, open);
    const own = joined(new MikroORM({ clientUrl: url, entities: [Leg] }));
    onTestFinished(() => own.close());
    const driverOptions = new PostgresDialect({ pool: joined(pool) });
    const replicas = [{ driverOptions: () => new PostgresDialect({ pool }) }];
    const replicated = joined(new MikroORM({ dbName: name, entities: [Leg], driverOptions, replicas }));
    const remedy = 'new MikroORM({ driverOptions: new PostgresDialect({ pool: joined(pool) }) })';
    await expect(sendonce.transaction(() => using(own).add('a', '1'))).rejects.toThrow(remedy);
    await expect(sendonce.transaction(() => using(replicated).has('a', '1'))).rejects.toThrow(remedy);
    await using(own).add('b', '1');
    expect(await legs()).toEqual(['b1']);
  });

  it('refuses version 6, whose connections use Knex', () => {
    const orm = { discoverEntity() {}, driver: { getConnection: () => ({ getKnex() {} }) } };
    expect(() => joined(orm)).toThrow('needs MikroORM 7');
  });

  it('forgets the entities of a failed attempt in a request context', async () => {
    const { handle, add, root, legs } = await startService(newDatabase, open);
    await handle('a', (run, { attempt }) =>
      RequestContext.create(root, async () => {
        if ((await root.findOne(Leg, { run, leg: '1' })) === null) await add(run, '1', root);
        if (attempt === 1) throw new Error('interrupted');
      }),
    );
    expect(await legs()).toEqual(['a1']);
  });

  it('reads dates as on its own pool, if the shared pool leaves them as text', async () => {
    const { connect, name, url } = await newDatabase();
    const types = new TypeOverrides();
    for (const [oid, parse] of Object.entries(createPostgreSqlTypeParsers(pgTypes.getTypeParser(1009))))
      types.setTypeParser(Number(oid), parse);
    const pool = connect({ types });
    await pool.query(`CREATE TABLE terms AS
      SELECT 1 AS id, date '2026-01-02' AS day, timestamp '2026-01-02 03:04' AS at, interval '1 day' AS length`);
    const properties = { id: p.integer().primary(), day: p.date(), at: p.datetime(), length: p.interval() };
    const Term = defineEntity({ name: 'Terms', properties });
    const read = async ({ em }) => JSON.stringify(await em.fork().findOneOrFail(Term, 1));
    const own = new MikroORM({ clientUrl: url, entities: [Term] });
    onTestFinished(() => own.close());
    const expected = await read(own);
    const { sendonce } = await start({ postgres: pool });
    expect(await sendonce.transaction(() => read(joined(ormOn(joined(pool), name, Term))))).toBe(expected);
    expect(expected).toContain('"day":"2026-01-02"');
  });
});

describe('TypeORM', () => {
  const [open, Leg] = [openTypeorm, typeormLeg];
  itJoins(newDatabase, open);

  it('locks rows, and the error of a save can be caught', async () => {
    const { sendonce, postgres, pool, add, legs } = await startService(newDatabase, open, (same) => same);
    const lock = (manager) => manager.findOne(Leg, { where: { run: 'a' }, lock: { mode: 'pessimistic_write' } });
    await add('a', '1');
    await sendonce.transaction(async () => {
      const { manager } = joined(postgres);
      await lock(manager);
      await expect(pool.query('SELECT FROM legs FOR UPDATE NOWAIT')).rejects.toMatchObject({ code: '55P03' });
      await expect(manager.save(Leg, { run: 'b' })).rejects.toMatchObject({ code: '23502' });
      await add('c', '1', manager);
    });
    expect(await legs()).toEqual(['a1', 'c1']);
    await expect(lock(postgres.manager)).rejects.toThrow('open transaction is required');
  });

  it('refuses a write through a query runner from before the transaction, but not a read or one in `outside`', async () => {
    const { sendonce, postgres, add, said } = await startService(newDatabase, open);
    const apart = (work) => outside(() => sendonce.transaction(work));
    await postgres.transaction(async (manager) => {
      await apart(() => manager.find(Leg));
      await apart(() => outside(() => add('a', '1', manager)));
      expect(said('SENDONCE_ESCAPED_WRITE')).toEqual([]);
      await expect(apart(() => add('a', '2', manager))).rejects.toThrow('on another connection');
    });
    expect(said('SENDONCE_ESCAPED_WRITE')).toEqual([expect.stringContaining('INSERT INTO "legs"')]);
  });

  it.each([
    { url: '', database: 'other' },
    { url: 'postgres://127.0.0.1/other.db' },
    { replication: { master: { database: 'other' }, slaves: [] } },
  ])('refuses a data source of another database: %j', async (options) => {
    const { sendonce } = await startService(newDatabase, open);
    const other = joined(new DataSource({ type: 'postgres', ...options }));
    await expect(sendonce.transaction(() => void other.createQueryRunner())).rejects.toThrow('cannot join');
  });

  it('runs nested transactions in a Promise.all', async () => {
    const { handle, add, transaction, legs } = await startService(newDatabase, open);
    await handle('a', (id) => transaction(() => Promise.all([...'123'].map((leg) => transaction(() => add(id, leg))))));
    expect(await legs()).toEqual(['a1', 'a2', 'a3']);
  });

  it('the relay hands over before the data source ends its pool', async () => {
    const relay = { leaseMs: 600_000 };
    const { sendonce, postgres, pool, kafka, warnings } = await startService(newDatabase, open, joined, { relay });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    await postgres.destroy();
    await sendonce.close();
    const next = await start({ postgres: pool, kafka });
    await next.sendonce.publish(order('b'));
    await next.sendonce.idle();
    expect([kafka.records('orders').length, warnings()]).toEqual([2, []]);
    await expect(start({ postgres })).rejects.toThrow('initialize()');
  });
});

describe('Prisma', () => {
  let generated: GeneratedPrisma;
  beforeAll(async () => {
    generated = await generatePrismaClient();
  });
  afterAll(() => generated.remove());
  const prismaOn = (pool) => new generated.PrismaClient({ adapter: new PrismaPg(pool) });
  const open = ({ pool }, wrap) => usingPrisma(wrap(prismaOn(pool)));
  itJoins(newDatabase, open);
  itLosesNoUnawaitedWork(newDatabase, open);

  describe('with an extension, on a joined pool', () => {
    const query = { $allOperations: async ({ args, query }) => await query(await args) };
    itJoins(newDatabase, ({ pool }, wrap) => usingPrisma(wrap(prismaOn(wrap(pool)).$extends({ query }))));
  });

  it('counts a transaction’s own time towards its timeout, but not its wait for another', async () => {
    const { sendonce, pool, legs } = await startService(newDatabase, open);
    const prisma = joined(prismaOn(pool));
    const sleep = (tx, seconds) => tx.$executeRawUnsafe(`SELECT pg_sleep(${seconds})`);
    const written = barrier(2);
    const limits = { timeout: 1_500, maxWait: 1_500 };
    const waiters = () => [
      prisma.$transaction((tx) => create(tx, 'a', '2'), limits),
      prisma.$transaction([create(prisma, 'a', '3')], limits),
    ];
    await sendonce.transaction(() =>
      Promise.all([
        prisma.$transaction(
          (tx) =>
            create(tx, 'a', '1')
              .then(written)
              .then(() => sleep(tx, 2)),
          { timeout: 60_000 },
        ),
        prisma.$transaction((tx) => written().then(() => Promise.all([create(tx, 'a', '4'), ...waiters()])), limits),
      ]),
    );
    const slow = (tx) => create(tx, 'b', '1').then(() => tx.$transaction((inner) => sleep(inner, 1)));
    const code = await sendonce.transaction(() =>
      prisma.$transaction(slow, { timeout: 500 }).catch((error) => error.code),
    );
    expect([await legs(), code]).toEqual([['a1', 'a2', 'a3', 'a4'], 'P2028']);
  });

  it('is refused on a joined pool alone, and if it has connected before', async () => {
    const { sendonce, pool, legs } = await startService(newDatabase, open);
    const write = (prisma) => sendonce.transaction(() => create(prisma, 'a', '1'));
    await expect(write(prismaOn(joined(pool)))).rejects.toThrow('Prisma cannot use a joined pool');
    const connected = prismaOn(pool);
    await connected.$connect();
    await expect(write(joined(connected))).rejects.toThrow('before its first query');
    expect(await legs()).toEqual([]);
  });

  it('joins on PGlite', async () => {
    const postgres = new PGlite();
    onTestFinished(() => postgres.close());
    await postgres.exec(legsTable);
    const { sendonce } = await start({ postgres });
    const prisma = joined(prismaOn({ connectionString: (await newDatabase()).url }));
    await sendonce.transaction(async () => {
      await create(prisma, 'a', '1');
      await prisma.$transaction((tx) => create(tx, 'a', '2'));
    });
    expect((await postgres.query('TABLE legs')).rows).toHaveLength(2);
  });
});

describe('Prisma 8', () => {
  const open = prisma8With();
  itJoins(newDatabase, open);
  itMarksCallbacks(newDatabase, open);
  // Prisma checks `DateStyle` before each statement, so even one write is a chain.
  itLosesNoUnawaitedWork(newDatabase, open);

  describe('on a pool of its own', () =>
    itJoins(newDatabase, ({ connect }, wrap) => open({ pool: connect() }, wrap), { sharesPool: false }));
});
