/** Routes that call `publish`, `cancel` or `sendonce.transaction` in a joined ORM's transaction, without passing that transaction. */

import { createClient, joined, joinedPrisma, outside } from '@sendonce/client';
import { until } from '@sendonce/test-services/until';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it, onTestFinished } from 'vitest';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { kinds, orms } from './generated-services-orms.testkit.ts';
import { usePrisma } from './generated-services-suite.testkit.ts';
import { newKnex, newSequelize } from './joined-own-pools.testkit.ts';

const newDatabase = useDatabases();
const prismaClient = usePrisma('Prisma');
const event = (value, more = {}) => ({ topic: 'events', key: 'k', value, ...more });
const insert = (id) => `INSERT INTO invoices VALUES ('${id}')`;
const insertNothing = 'INSERT INTO invoices VALUES (NULL)';
const soldOut = new Error('sold out');
const fails = (route) => expect(route).rejects.toBe(soldOut);
const here = String.raw`at [^,]*omitted-transaction\.ci\.test\.ts:\d+:\d+\)?,`;
const outlived = (method) => ({
  code: 'SENDONCE_ESCAPED_WRITE',
  message: expect.stringMatching(
    new RegExp(`sendonce.${method}, ${here} committed by itself inside an ORM’s transaction.*{ transaction }.*outside`),
  ),
});

async function startService(name, poolOptions = {}) {
  const { url, pool: admin, connect } = await newDatabase();
  await admin.query('ALTER TABLE invoices ALTER id SET NOT NULL');
  const pool = connect(poolOptions);
  const kafka = createMemoryCluster({ brokers: 1, topics: { events: {}, orders: {} } });
  const warnings = [];
  const logger = ({ code, message }) => void (code && warnings.push({ code, message }));
  const sendonce = await createClient({ postgres: pool, kafka, logger });
  onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
  const PrismaClient = prismaClient();
  const orm = await orms[name]({ db: joined(pool), pool, url, sendonce, joined, joinedPrisma, PrismaClient });
  let seen = 0;
  /** Returns the rows, events and warnings since the last call. */
  async function outcome() {
    await sendonce.idle();
    const rows = (await admin.query('DELETE FROM invoices RETURNING id')).rows.map(({ id }) => id);
    const events = kafka.records('events').slice(seen);
    seen += events.length;
    return { rows, events: events.map(({ value }) => String(value)), warnings: warnings.splice(0) };
  }
  const route = (work) => orm.transaction(null, work);
  return { sendonce, route, outcome, warnings, admin, pool, url };
}

describe.each(Object.keys(kinds).filter((name) => kinds[name] === 'callback'))('in a transaction of %s', (name) => {
  it('a call that outlives the rollback of a write is reported, once for each line', async () => {
    const { sendonce, route, outcome, admin } = await startService(name);
    const failAfter = (call) =>
      fails(
        route(async (tx) => {
          await tx.query(insert('a'));
          await call(tx);
          throw soldOut;
        }),
      );
    for (const id of ['1', '2']) await failAfter(() => sendonce.publish(event(id)));
    expect(await outcome()).toEqual({ rows: [], events: ['1', '2'], warnings: [outlived('publish')] });

    await sendonce.publish(event('late', { delayMs: 3_600_000, idempotencyKey: 'late' }));
    await failAfter(() => sendonce.cancel('late'));
    expect(await outcome()).toEqual({ rows: [], events: [], warnings: [outlived('cancel')] });

    await failAfter(() => sendonce.transaction(({ publish }) => publish(event('3'))));
    await failAfter(() => sendonce.transaction(({ client }) => client.query(insert('b'))));
    const both = [outlived('transaction'), outlived('transaction')];
    expect(await outcome()).toEqual({ rows: ['b'], events: ['3'], warnings: both });

    await failAfter((tx) => tx.savepoint(() => sendonce.publish(event('4'))));
    expect(await outcome()).toEqual({ rows: [], events: ['4'], warnings: [outlived('publish')] });

    await admin.query('ALTER TABLE invoices ADD UNIQUE (id) DEFERRABLE INITIALLY DEFERRED');
    const failingCommit = route(async (tx) => {
      await sendonce.publish(event('5'));
      await tx.query(`${insert('a')}, ('a')`);
    });
    await expect(failingCommit).rejects.toThrow();
    expect(await outcome()).toEqual({ rows: [], events: ['5'], warnings: [outlived('publish')] });

    const refusedWrite = route(async (tx) => {
      await sendonce.publish(event('6'));
      await tx.query(insertNothing);
    });
    await expect(refusedWrite).rejects.toThrow();
    expect(await outcome()).toEqual({ rows: [], events: ['6'], warnings: [outlived('publish')] });
  });

  it('correct code gets no warning', async () => {
    const { sendonce, route, outcome, admin } = await startService(name);
    await admin.query('CREATE TABLE stock (n int); INSERT INTO stock VALUES (0)');
    const refuse = () => sendonce.publish(event('refused'));
    const throwing = (work) =>
      fails(
        route(async (tx) => {
          await work(tx);
          throw soldOut;
        }),
      );
    // These five have written nothing that the rollback could undo.
    await throwing((tx) => tx.query('SELECT n FROM stock').then(refuse));
    await throwing((tx) => tx.query('SELECT n FROM stock FOR UPDATE').then(refuse));
    await throwing((tx) => tx.query('UPDATE stock SET n = n - 1 WHERE n > 0').then(refuse));
    await throwing((tx) => tx.query(insertNothing).catch(refuse));
    await throwing((tx) => tx.query('SELECT n FROM missing').catch(refuse));
    const afterWrite = (call) => throwing((tx) => tx.query(insert('a')).then(() => call(tx)));
    await afterWrite((tx) => tx.publish(event('undone')));
    await afterWrite(() => outside(refuse));
    await afterWrite(() => sendonce.cancel('absent'));
    await afterWrite(() => sendonce.publish([]));
    await afterWrite(() => sendonce.publish({ topic: '', value: 'invalid' }).catch(() => {}));
    await afterWrite(() => sendonce.transaction(({ client }) => client.query('SELECT n FROM stock')));
    const rolledBack = Promise.withResolvers();
    let timer: unknown;
    await afterWrite(() => {
      timer = rolledBack.promise.then(refuse);
    });
    rolledBack.resolve(null);
    await timer;
    await route(async (tx) => {
      await tx.query(insert('kept'));
      await sendonce.publish(event('progress'));
      await fails(tx.savepoint((inner) => inner.query(insert('b')).then(() => Promise.reject(soldOut))));
    });
    expect(await outcome()).toEqual({
      rows: ['kept'],
      events: [...Array(7).fill('refused'), 'progress'],
      warnings: [],
    });
  });
});

it('a publish that is not awaited is reported when it commits after the rollback', async () => {
  const { sendonce, route, outcome } = await startService('Drizzle', { max: 1 });
  let publishing: unknown;
  await fails(
    route(async (tx) => {
      await tx.query(insert('a'));
      publishing = sendonce.publish(event('a'));
      throw soldOut;
    }),
  );
  await publishing;
  expect(await outcome()).toEqual({ rows: [], events: ['a'], warnings: [outlived('publish')] });
});

it('a handler without a transaction is told too', async () => {
  const { sendonce, route, outcome } = await startService('Drizzle');
  const handle = (_, { publish }) =>
    fails(
      route(async (tx) => {
        await tx.query(insert('a'));
        await publish(event('a'));
        throw soldOut;
      }),
    );
  await sendonce.consume({ groupId: 'billing', topics: ['orders'], dedup: false, handle });
  await sendonce.publish({ topic: 'orders', value: 'order' });
  expect(await outcome()).toEqual({ rows: [], events: ['a'], warnings: [outlived('publish')] });
});

it('a Knex callback that rolls back by itself is reported only if it had written', async () => {
  const { sendonce, outcome, url } = await startService('Drizzle');
  const knex = joined(newKnex(url));
  const route = (sql) =>
    knex.transaction((tx) => {
      void tx
        .raw(sql)
        .then(() => sendonce.publish(event('a')))
        .then(() => tx.rollback(soldOut));
    });
  await fails(route('SELECT 1').then());
  expect((await outcome()).warnings).toEqual([]);
  await fails(route(insert('a')).then());
  expect(await outcome()).toEqual({ rows: [], events: ['a'], warnings: [outlived('publish')] });
});

it('a Knex rollback that is not awaited comes before the commit, and sendonce sends no statement of its own', async () => {
  const { sendonce, outcome, url } = await startService('Drizzle');
  const knex = joined(newKnex(url));
  const statements = [];
  let refusing: unknown;
  knex.on('query', ({ sql }) => statements.push(sql));
  const route = knex.transaction(async (tx) => {
    await tx.raw(insert('a'));
    await sendonce.publish(event('a'));
    void tx.rollback(soldOut);
    refusing = sendonce.publish(event('refused'));
  });
  // Knex refuses the COMMIT that follows the callback.
  await expect(route.then()).rejects.toThrow('Transaction query already complete');
  await refusing;
  expect(await outcome()).toEqual({ rows: [], events: ['a', 'refused'], warnings: [outlived('publish')] });
  expect(statements).toEqual(['BEGIN;', insert('a'), 'ROLLBACK']);
});

it('a lost connection counts as a rollback', async () => {
  const { sendonce, outcome, url, admin } = await startService('Drizzle');
  const route = joined(newKnex(url, { log: { warn() {} } })).transaction(async (tx) => {
    const { rows } = await tx.raw(`${insert('a')} RETURNING pg_backend_pid() AS pid`);
    await sendonce.publish(event('a'));
    await admin.query('SELECT pg_terminate_backend($1)', [rows[0].pid]);
    await tx.raw('SELECT pg_sleep(60)');
  });
  await expect(route.then()).rejects.toThrow();
  const warnings = [];
  await until(async () => {
    warnings.push(...(await outcome()).warnings);
    expect(warnings).toEqual([outlived('publish')]);
  });
});

it('a MikroORM entity that has not been flushed counts as a write', async () => {
  const { sendonce, outcome, pool } = await startService('Drizzle');
  const { MikroORM, defineEntity, p } = await import('@mikro-orm/postgresql');
  const { PostgresDialect } = await import('kysely');
  const Invoices = defineEntity({ name: 'Invoices', properties: { id: p.text().primary() } });
  const driverOptions = new PostgresDialect({ pool: joined(pool) });
  const { em } = joined(new MikroORM({ dbName: 'shop', ensureDatabase: false, entities: [Invoices], driverOptions }));
  await fails(
    em.fork().transactional(async (tx) => {
      tx.create(Invoices, { id: 'a' });
      await sendonce.publish(event('a'));
      throw soldOut;
    }),
  );
  expect(await outcome()).toEqual({ rows: [], events: ['a'], warnings: [outlived('publish')] });
});

it('an after-commit hook that throws is no rollback', async () => {
  const { sendonce, outcome, url } = await startService('Drizzle');
  const sequelize = joined(newSequelize(url));
  await fails(
    sequelize.transaction(async (transaction) => {
      await sequelize.query(insert('a'), { transaction });
      await sendonce.publish(event('progress'));
      transaction.afterCommit(() => sendonce.publish(event('a')));
      transaction.afterCommit(() => Promise.reject(soldOut));
    }),
  );
  expect(await outcome()).toEqual({ rows: ['a'], events: ['progress', 'a'], warnings: [] });
});

describe('when transactions that omit { transaction } hold the pool', () => {
  const starvation = (warnings) => warnings.filter(({ code }) => code === 'SENDONCE_WAITS_FOR_ITSELF');
  const starved = new RegExp(
    `sendonce.publish, ${here} gets no connection: the pool of 4 is held by ORM.*{ transaction }`,
  );
  const named = [{ code: 'SENDONCE_WAITS_FOR_ITSELF', message: expect.stringMatching(starved) }];

  /** Starts requests, which publish once all have a connection. They give up when `abort` resolves. */
  function crowd({ sendonce, route }, requests, abort = new Promise(() => {})) {
    const allBegun = Promise.withResolvers();
    let begun = 0;
    const request = () =>
      route(async (tx) => {
        await tx.query('SELECT n FROM (VALUES (1)) AS one (n)');
        if (++begun === requests) allBegun.resolve(null);
        await allBegun.promise;
        await Promise.race([sendonce.publish(event('a')), abort]);
      });
    return Promise.allSettled(Array.from({ length: requests }, request));
  }

  it.each(['Drizzle', 'Kysely', 'MikroORM', 'Prisma', 'Prisma 8'])(
    'the publish in %s is named when the pool’s timeout ends the wait',
    async (name) => {
      const service = await startService(name, { max: 4, connectionTimeoutMillis: 2_000 });
      await crowd(service, 4);
      expect(starvation(service.warnings)).toEqual(named);
    },
  );

  it('the publish is named while it waits, also if the application keeps a connection', async () => {
    const service = await startService('Drizzle', { max: 4 });
    const listener = await service.pool.connect();
    const abort = Promise.withResolvers();
    const requests = crowd(service, 3, abort.promise);
    await until(() => expect(starvation(service.warnings)).toEqual(named));
    abort.resolve(null);
    listener.release();
    await requests;
  });

  it.each([
    ['Drizzle', 1, 3],
    ['Knex', 4, 4],
  ])('%s is not blamed with %i such requests while other work holds %i connections', async (name, requests, others) => {
    const service = await startService(name, { max: 4, connectionTimeoutMillis: 2_000 });
    const held = await Promise.all(Array.from({ length: others }, () => service.pool.connect()));
    const results = await crowd(service, requests);
    for (const connection of held) connection.release();
    expect(results.map(({ status }) => status)).toEqual(Array(requests).fill('rejected'));
    expect(starvation(service.warnings)).toEqual([]);
  });
});

describe('a callback that commits its transaction with SQL', () => {
  const committed = { rows: ['a'], events: ['a'], warnings: [] };

  it('causes no warning if the same text has a statement after the COMMIT', async () => {
    const { sendonce, outcome, url } = await startService('Drizzle');
    await joined(newKnex(url)).transaction(async (transaction) => {
      await transaction.raw(insert('a'));
      await sendonce.publish(event('a'));
      await transaction.raw('COMMIT; ANALYZE invoices');
    });
    expect(await outcome()).toEqual(committed);
  });

  it('causes no warning if only a chained transaction rolls back', async () => {
    const { sendonce, outcome, url } = await startService('Drizzle');
    const route = joined(newKnex(url)).transaction(async (transaction) => {
      await transaction.raw(insert('a'));
      await sendonce.publish(event('a'));
      await transaction.raw('COMMIT AND CHAIN');
      throw soldOut;
    });
    await fails(route);
    expect(await outcome()).toEqual(committed);
  });
});

it('a call that outlives a rollback is reported on a pool whose promises are another library’s', async () => {
  class OtherPromise {
    #native;
    constructor(executor) {
      this.#native = new Promise(executor);
    }
    // biome-ignore lint/suspicious/noThenProperty: The class stands in for a library such as Bluebird.
    then(onValue, onError) {
      return new OtherPromise((resolve) => resolve(this.#native.then(onValue, onError)));
    }
    catch(onError) {
      return this.then(undefined, onError);
    }
  }
  // pg has deprecated the option.
  process.noDeprecation = true;
  onTestFinished(() => {
    process.noDeprecation = false;
  });
  const { sendonce, route, outcome } = await startService('Drizzle', { Promise: OtherPromise });
  await fails(
    route(async (tx) => {
      await tx.query(insert('a'));
      await sendonce.publish(event('1'));
      throw soldOut;
    }),
  );
  expect(await outcome()).toEqual({ rows: [], events: ['1'], warnings: [outlived('publish')] });
});
