/** Routes that call `publish`, `cancel` or `sendonce.transaction` in their own transaction, without passing that transaction. */

import { setImmediate } from 'node:timers/promises';
import { createClient, joined, joinedPrisma, outside } from '@sendonce/client';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it, onTestFinished } from 'vitest';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { kinds, orms } from './generated-services-orms.testkit.ts';
import { usePrisma } from './generated-services-suite.testkit.ts';
import { newKnex, newSequelize } from './joined-own-pools.testkit.ts';

const newDatabase = useDatabases({ migrated: true });
const prismaClient = usePrisma('Prisma');
const event = (value, more = {}) => ({ topic: 'events', key: 'k', value, ...more });
const insert = (id) => `INSERT INTO invoices VALUES ('${id}')`;
const soldOut = new Error('sold out');
const fails = (route) => expect(route).rejects.toBe(soldOut);
const refused = (route) => expect(route).rejects.toMatchObject({ code: 'TRANSACTION_OMITTED' });
const nothing = (...methods) => ({ rows: [], events: [], warnings: methods.map(warningOf) });
const warningOf = (method) => ({
  code: 'SENDONCE_ESCAPED_WRITE',
  message: expect.stringMatching(
    new RegExp(`sendonce.${method}, at [^,]*omitted-transaction\\.ci\\.test\\.ts:\\d+.*{ transaction }.*outside`),
  ),
});

async function startService(name, poolOptions = {}, join = joined) {
  const { url, pool: admin, connect } = await newDatabase();
  const pool = connect(poolOptions);
  const kafka = createMemoryCluster({ brokers: 1, topics: { events: {}, orders: {} } });
  const warnings = [];
  const logger = ({ code, message }) => void (code && warnings.push({ code, message }));
  const sendonce = await createClient({ postgres: pool, kafka, logger });
  onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
  const PrismaClient = prismaClient();
  const orm = await orms[name]({ db: join(pool), pool, url, sendonce, joined: join, joinedPrisma, PrismaClient });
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
  it('a call that does not name it is refused with the transaction, and logged once for each line', async () => {
    const { sendonce, route, outcome } = await startService(name);
    const afterWrite = (call) => refused(route((tx) => tx.query(insert('a')).then(() => call(tx))));
    for (const id of ['1', '2']) await afterWrite(() => sendonce.publish(event(id)));
    expect(await outcome()).toEqual(nothing('publish'));

    await sendonce.publish(event('late', { delayMs: 3_600_000, idempotencyKey: 'late' }));
    await afterWrite(() => sendonce.cancel('late'));
    expect([await outcome(), await sendonce.cancel('late')]).toEqual([nothing('cancel'), true]);

    await afterWrite(() => sendonce.transaction(({ client }) => client.query(insert('b'))));
    expect(await outcome()).toEqual(nothing('transaction'));

    await afterWrite((tx) => tx.savepoint(() => sendonce.publish(event('in a savepoint'))));
    await afterWrite(() => sendonce.publish(event('caught')).catch(() => {}));
    await afterWrite(() => setImmediate().then(() => sendonce.publish(event('after a pause'))));
    await refused(route(() => sendonce.publish(event('before a write'))));
    expect(await outcome()).toEqual(nothing('publish', 'publish', 'publish', 'publish'));
  });

  it('correct code is not refused', async () => {
    const { sendonce, route, outcome } = await startService(name);
    const announce = () => sendonce.publish(event('refusal'));
    const rollBackAfter = (call) =>
      fails(
        route(async (tx) => {
          await tx.query(insert('a'));
          await call(tx);
          throw soldOut;
        }),
      );
    await rollBackAfter((tx) => tx.publish(event('undone')));
    await rollBackAfter(() => outside(announce));
    await rollBackAfter(() => sendonce.publish([]));
    await route((tx) => tx.query(insert('a')).then(() => Promise.reject(soldOut))).catch(announce);
    const rolledBack = Promise.withResolvers();
    let timer: unknown;
    await rollBackAfter(() => {
      timer = rolledBack.promise.then(announce);
    });
    rolledBack.resolve(null);
    await timer;
    await route(async (tx) => {
      await tx.query(insert('kept'));
      await tx.publish(event('kept'));
    });
    await sendonce.publish(event('afterwards'));
    expect(await outcome()).toEqual({
      rows: ['kept'],
      events: ['refusal', 'refusal', 'refusal', 'kept', 'afterwards'],
      warnings: [],
    });
  });
});

describe('without joined', () => {
  const asItIs = (same) => same;

  it.each(['Drizzle', 'Kysely', 'TypeORM', 'Prisma', 'Sequelize', 'Knex', 'pg-promise'])(
    'a publish after a statement in a transaction of %s is refused',
    async (name) => {
      const { sendonce, route, outcome } = await startService(name, {}, asItIs);
      await refused(route((tx) => tx.query(insert('a')).then(() => sendonce.publish(event('a')))));
      expect(await outcome()).toEqual(nothing('publish'));
      const afterPause = (call) => route((tx) => tx.query(insert('b')).then(setImmediate).then(call));
      if (name !== 'pg-promise') {
        await refused(afterPause(() => sendonce.publish(event('b'))));
        expect(await outcome()).toEqual(nothing('publish'));
      }
      await fails(afterPause(() => outside(() => sendonce.publish(event('b'))).then(() => Promise.reject(soldOut))));
      expect(await outcome()).toEqual({ rows: [], events: ['b'], warnings: [] });
      await route((tx) => tx.query(insert('a')).then(() => tx.publish(event('a'))));
      await sendonce.publish(event('afterwards'));
      expect(await outcome()).toEqual({ rows: ['a'], events: ['a', 'afterwards'], warnings: [] });
    },
  );

  /** Sends the statements on one connection, publishes after a pause or at once, and commits. */
  async function publishAfter(statements, { pauses = false, isElsewhere = false } = {}) {
    const { sendonce, pool } = await startService('Drizzle', {}, asItIs);
    const connection = await (isElsewhere ? (await newDatabase()).pool : pool).connect();
    try {
      for (const sql of statements) await connection.query(sql);
      if (pauses) await setImmediate();
      return await sendonce.publish(event('a')).then(
        () => 'sent',
        ({ code }) => code,
      );
    } finally {
      await connection.query('COMMIT');
      connection.release();
    }
  }

  it.each([
    ['has written', ['BEGIN', insert('a')], { pauses: true }, 'TRANSACTION_OMITTED'],
    ['has just woken the caller', ['BEGIN', 'SELECT 1'], {}, 'TRANSACTION_OMITTED'],
    ['only holds a lock', ['BEGIN', 'SELECT pg_advisory_xact_lock(1)'], { pauses: true }, 'sent'],
    ['is read-only', ['BEGIN READ ONLY', 'SELECT 1'], {}, 'sent'],
    ['has a cursor', ['BEGIN', 'DECLARE rows CURSOR FOR TABLE invoices', 'FETCH rows'], {}, 'sent'],
    ['has ended', ['BEGIN', insert('a'), 'COMMIT'], {}, 'sent'],
    ['is in another database', ['BEGIN', insert('a')], { isElsewhere: true }, 'sent'],
  ])('beside a transaction of plain pg that %s', async (_, statements, options, expected) => {
    expect(await publishAfter(statements, options)).toBe(expected);
  });

  it('a publish goes on directly after a transaction has been ended by discarding its connection', async () => {
    const { sendonce, pool, outcome } = await startService('Drizzle', {}, asItIs);
    const connection = await pool.connect();
    await connection.query('BEGIN');
    await connection.query(insert('a'));
    connection.release(true);
    await sendonce.publish(event('failed'));
    expect(await outcome()).toEqual({ rows: [], events: ['failed'], warnings: [] });
  });
});

it('a publish that is not awaited fails its transaction too', async () => {
  const { sendonce, route, outcome } = await startService('Drizzle', { max: 1 });
  await refused(
    route(async (tx) => {
      await tx.query(insert('a'));
      sendonce.publish(event('a')).catch(() => {});
    }),
  );
  expect(await outcome()).toEqual(nothing('publish'));
});

it('a handler without a transaction is refused too', async () => {
  const { sendonce, route, outcome } = await startService('Drizzle');
  const handle = (_, { publish }) => refused(route((tx) => tx.query(insert('a')).then(() => publish(event('a')))));
  await sendonce.consume({ groupId: 'billing', topics: ['orders'], dedup: false, handle });
  await sendonce.publish({ topic: 'orders', value: 'order' });
  expect(await outcome()).toEqual(nothing('publish'));
});

it('a Knex callback that ends its transaction by itself is refused only until then', async () => {
  const { sendonce, outcome, url } = await startService('Drizzle');
  const knex = joined(newKnex(url));
  const statements = [];
  let refusing: unknown;
  knex.on('query', ({ sql }) => statements.push(sql));
  const route = knex.transaction((tx) => {
    void tx
      .raw(insert('a'))
      .then(() => sendonce.publish(event('a')))
      .catch((error) => {
        void tx.rollback(error);
        refusing = sendonce.publish(event('refusal'));
      });
  });
  await refused(route.then());
  await refusing;
  expect(await outcome()).toEqual({ ...nothing('publish'), events: ['refusal'] });
  expect(statements).toEqual(['BEGIN;', insert('a'), 'ROLLBACK']);
});

it('an after-commit hook may publish', async () => {
  const { sendonce, outcome, url } = await startService('Drizzle');
  const sequelize = joined(newSequelize(url));
  await sequelize.transaction(async (transaction) => {
    await sequelize.query(insert('a'), { transaction });
    transaction.afterCommit(() => sendonce.publish(event('a')));
  });
  expect(await outcome()).toEqual({ rows: ['a'], events: ['a'], warnings: [] });
});

it('a callback that has committed its transaction with SQL may publish', async () => {
  const { sendonce, outcome, url } = await startService('Drizzle');
  await joined(newKnex(url)).transaction(async (transaction) => {
    await transaction.raw(insert('a'));
    await transaction.raw('COMMIT; ANALYZE invoices');
    await sendonce.publish(event('a'));
  });
  expect(await outcome()).toEqual({ rows: ['a'], events: ['a'], warnings: [] });
});

it('a call is refused on a pool whose promises are another library’s', async () => {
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
  await refused(
    route(async (tx) => {
      await tx.query(insert('a'));
      await setImmediate();
      await sendonce.publish(event('1'));
    }),
  );
  expect(await outcome()).toEqual(nothing('publish'));
});
