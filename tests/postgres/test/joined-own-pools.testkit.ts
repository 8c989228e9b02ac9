/** The libraries that keep a pool of their own. Each object is closed with its test, and `open…` gives the service code of `itJoins`. */
import knex from 'knex';
import pgPromise from 'pg-promise';
import { DataTypes, Sequelize } from 'sequelize';
import { onTestFinished } from 'vitest';

export function newSequelize(url, options = {}) {
  const sequelize = new Sequelize(url, { logging: false, define: { timestamps: false }, ...options });
  onTestFinished(() => sequelize.close());
  return sequelize;
}

export function newPgPromise(connection, options = {}) {
  const db = pgPromise({ noWarnings: true, ...options })(connection);
  onTestFinished(() => db.$pool.end());
  return db;
}

export function newKnex(connection, options = {}) {
  const db = knex({ client: 'pg', connection, ...options });
  onTestFinished(() => db.destroy());
  return db;
}

// These functions ignore the result of `wrap`, because the object itself must join.

export function openSequelize({ url }, wrap, options = {}) {
  const db = newSequelize(url, options);
  const key = () => ({ type: DataTypes.TEXT, primaryKey: true });
  const Leg = db.define('leg', { run: key(), leg: key() });
  wrap(db);
  return {
    db,
    Leg,
    add: (run, leg, transaction) => Leg.create({ run, leg }, { transaction }),
    has: (run, leg) => Leg.findOne({ where: { run, leg } }),
    transaction: (work) => db.transaction(work),
    select: (sql) => db.query(sql, { type: 'SELECT' }),
  };
}

export function openPgPromise({ url }, wrap, options = {}) {
  const db = newPgPromise(url, options);
  wrap(db);
  return {
    db,
    add: (run, leg, on = db) => on.none('INSERT INTO legs VALUES ($1, $2)', [run, leg]),
    has: (...key) => db.oneOrNone('SELECT * FROM legs WHERE run = $1 AND leg = $2', key),
    transaction: (work) => db.tx(work),
    select: (sql) => db.any(sql),
  };
}

export function openKnex({ url }, wrap, options = {}) {
  const db = newKnex(url, options);
  wrap(db);
  return {
    db,
    add: (run, leg, on = db) => on('legs').insert({ run, leg }),
    has: (run, leg) => db('legs').where({ run, leg }).first(),
    transaction: (work) => db.transaction(work),
    select: async (sql) => (await db.raw(sql)).rows,
  };
}
