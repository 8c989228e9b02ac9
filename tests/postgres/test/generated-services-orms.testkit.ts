/** The libraries that run generated service code. Each gets the `joined` of the release under test, and a pool `db` that is joined already. */
import { PrismaPg } from '@prisma/adapter-pg';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { CompiledQuery, Kysely, PostgresDialect } from 'kysely';
import { DataSource } from 'typeorm';
import { onTestFinished } from 'vitest';

const prismaLevels = { 'repeatable read': 'RepeatableRead', serializable: 'Serializable' };
const withSqlState = (error) => {
  const { originalCode } = error.meta?.driverAdapterError?.cause ?? error.cause ?? {};
  return Promise.reject(Object.assign(error, { code: originalCode ?? error.original?.code ?? error.code }));
};

/** Prisma 8 wraps an error of COMMIT twice. */
const withInnermostCode = (error) => Promise.reject(error.cause?.cause?.code === undefined ? error : error.cause.cause);

async function savepointInSql(tx, work) {
  await tx.query('SAVEPOINT step');
  await work(tx).catch((error) => tx.query('ROLLBACK TO step').then(() => Promise.reject(error)));
  await tx.query('RELEASE step');
}

function ofDrizzle(on, sendonce) {
  const begin = (work, options) => on.transaction((tx) => work(ofDrizzle(tx, sendonce)), options);
  return {
    async query(text, values = []) {
      const chunks = text.split(/\$(\d)/).map((part, at) => (at % 2 ? sql`${values[part - 1]}` : sql.raw(part)));
      return (await on.execute(sql.join(chunks))).rows;
    },
    transaction: (isolationLevel, work) => begin(work, isolationLevel && { isolationLevel }),
    savepoint: (work) => begin(work),
    publish: (event) => sendonce.publish(event, { transaction: on }),
  };
}

const kyselyOn = (pool) => new Kysely({ dialect: new PostgresDialect({ pool }) });

function ofKysely(on, sendonce) {
  return {
    query: async (text, values) => (await on.executeQuery(CompiledQuery.raw(text, values))).rows,
    transaction: (level, work) =>
      (level ? on.transaction().setIsolationLevel(level) : on.transaction()).execute((tx) =>
        work(ofKysely(tx, sendonce)),
      ),
    savepoint: (work) => savepointInSql(ofKysely(on, sendonce), work),
    publish: (event) => sendonce.publish(event, { transaction: on }),
  };
}

/** The libraries that only long tests need are loaded only when they are used. */
const ownPools = () => import('./joined-own-pools.testkit.ts');

/**
 * What we know of each library's transactions: on a `bare pool` only their statements, with a `callback` also which code is nested in them, and
 * with `sendonce` that such code is part of them.
 */
export const kinds = {
  'Drizzle on a joined pool': 'bare pool',
  'Kysely on a joined pool': 'bare pool',
  Drizzle: 'callback',
  Kysely: 'callback',
  MikroORM: 'callback',
  TypeORM: 'callback',
  Prisma: 'callback',
  'Prisma 8': 'callback',
  Sequelize: 'callback',
  'pg-promise': 'callback',
  Knex: 'callback',
  'sendonce.transaction': 'sendonce',
};

export const orms = {
  'Drizzle on a joined pool': ({ db, sendonce }) => ofDrizzle(drizzle({ client: db }), sendonce),
  'Kysely on a joined pool': ({ db, sendonce }) => ofKysely(kyselyOn(db), sendonce),
  Drizzle: ({ pool, sendonce, joined }) => ofDrizzle(joined(drizzle({ client: pool })), sendonce),
  Kysely: ({ db, sendonce, joined }) => ofKysely(joined(kyselyOn(db)), sendonce),
  async MikroORM({ db, sendonce, joined }) {
    const { MikroORM } = await import('@mikro-orm/postgresql');
    const options = {
      dbName: 'services',
      ensureDatabase: false,
      entities: [],
      discovery: { warnWhenNoEntities: false },
    };
    const { em: root } = joined(new MikroORM({ ...options, driverOptions: new PostgresDialect({ pool: db }) }));
    // Such a fork is in no transaction, even if it is made in the callback of one.
    const fork = () => root.fork({ disableContextResolution: true });
    const of = (em = null) => ({
      query: (text, values) => (em ?? fork()).execute(text.replace(/\$\d/g, '?'), values),
      transaction: (isolationLevel, work) => fork().transactional((tx) => work(of(tx)), { isolationLevel }),
      savepoint: (work) => em.transactional((tx) => work(of(tx))),
      publish: (event) => sendonce.publish(event, { transaction: em }),
    });
    return of();
  },
  async TypeORM({ url, sendonce, joined }) {
    const source = joined(await new DataSource({ type: 'postgres', url }).initialize());
    onTestFinished(() => source.destroy());
    const of = (on) => ({
      query: (text, values) => on.query(text, values),
      transaction: (level, work) => on.transaction(...(level ? [level.toUpperCase()] : []), (tx) => work(of(tx))),
      savepoint: (work) => on.transaction((tx) => work(of(tx))),
      publish: (event) => sendonce.publish(event, { transaction: on }),
    });
    return of(source);
  },
  'sendonce.transaction'({ db, sendonce }) {
    const query = async (text, values) => (await db.query(text, values)).rows;
    const transaction = (level, work) =>
      sendonce.transaction(async ({ publish }) => {
        if (level) await query(`SET TRANSACTION ISOLATION LEVEL ${level}`);
        return work({ query, publish, savepoint: (inner) => transaction(null, inner) });
      });
    return { query, transaction };
  },
  Prisma({ pool, sendonce, joined, PrismaClient }) {
    const of = (on) => ({
      // Prisma cannot read the result of a function that returns void.
      query: (text, values = []) =>
        on[text.startsWith('SELECT n') ? '$queryRawUnsafe' : '$executeRawUnsafe'](text, ...values).catch(withSqlState),
      transaction: (level, work) =>
        on
          .$transaction((tx) => work(of(tx)), { isolationLevel: prismaLevels[level], maxWait: 60_000, timeout: 60_000 })
          .catch(withSqlState),
      // Prisma 6 has no nested transactions.
      savepoint: (work) => on.$transaction?.((tx) => work(of(tx))) ?? savepointInSql(of(on), work),
      publish: (event) => sendonce.publish(event, { transaction: on }),
    });
    return of(joined(new PrismaClient({ adapter: new PrismaPg(pool) })));
  },
  async 'Prisma 8'({ pool, sendonce, joinedPrisma }) {
    const { newPrisma8 } = await import('@sendonce/test-services/prisma-8');
    const of = (on) => ({
      async query(text, values = []) {
        const parts = text.split(/\$\d/);
        const raw = on.raw.sql(Object.assign(parts, { raw: parts }), ...values);
        const isRead = text.startsWith('SELECT n');
        return isRead ? on.query(raw.returnsRow({ n: 'pg/int4@1' }).build()) : on.execute(raw.affectedCount().build());
      },
      transaction: (level, work) =>
        on.transaction((tx) => work(of(tx)), { isolationLevel: prismaLevels[level] }).catch(withInnermostCode),
      savepoint: (work) => on.transaction((tx) => work(of(tx))),
      publish: (event) => sendonce.publish(event, { transaction: on }),
    });
    return of(joinedPrisma(pool, (pg) => newPrisma8(pg)));
  },
  async Sequelize({ url, sendonce, joined }) {
    const sequelize = joined((await ownPools()).newSequelize(url, { pool: { max: 20 } }));
    const begin = (options, work) => sequelize.transaction(options, (tx) => work(of(tx))).catch(withSqlState);
    const of = (transaction) => ({
      query: (text, bind) => sequelize.query(text, { bind, transaction }).then(([rows]) => rows, withSqlState),
      transaction: (level, work) => begin({ isolationLevel: level?.toUpperCase() }, work),
      savepoint: (work) => begin({ transaction }, work),
      publish: (event) => sendonce.publish(event, { transaction }),
    });
    return of(undefined);
  },
  async 'pg-promise'({ url, sendonce, joined }) {
    const db = joined((await ownPools()).newPgPromise({ connectionString: url, max: 20 }));
    const { TransactionMode, isolationLevel } = db.$config.pgp.txMode;
    const levels = { 'repeatable read': isolationLevel.repeatableRead, serializable: isolationLevel.serializable };
    const of = (on) => ({
      query: (text, values) => on.any(text, values),
      transaction: (level, work) =>
        on.tx({ mode: new TransactionMode({ tiLevel: levels[level] }) }, (tx) => work(of(tx))),
      savepoint: (work) => on.tx((tx) => work(of(tx))),
      publish: (event) => sendonce.publish(event, { transaction: on }),
    });
    return of(db);
  },
  async Knex({ url, sendonce, joined }) {
    const of = (on) => ({
      query: async (text, values = []) => (await on.raw(text.replace(/\$\d/g, '?'), values)).rows,
      transaction: (level, work) =>
        on.transaction(async (tx) => {
          // Knex 0.21 has no option for the level.
          if (level) await tx.raw(`SET TRANSACTION ISOLATION LEVEL ${level}`);
          return work(of(tx));
        }),
      savepoint: (work) => on.transaction((tx) => work(of(tx))),
      publish: (event) => sendonce.publish(event, { transaction: on }),
    });
    return of(joined((await ownPools()).newKnex(url, { pool: { min: 0, max: 20 } })));
  },
};
