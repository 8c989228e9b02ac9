/** Joined libraries with a pool of their own. `send` runs SQL, and `transaction` passes its function the `send` of a transaction. */

import { joined } from '@sendonce/client';
import { DataSource } from 'typeorm';
import { onTestFinished } from 'vitest';
import { newKnex, newPgPromise, newSequelize } from './joined-own-pools.testkit.ts';

/** The same two functions on one connection of pg. */
export function overConnection(connection, [begin, commit, rollback] = ['BEGIN', 'COMMIT', 'ROLLBACK']) {
  const send = (sql, values?) => connection.query(sql, values);
  async function transaction(work) {
    await send(begin);
    await work(send).then(
      () => send(commit),
      (error) => send(rollback).then(() => Promise.reject(error)),
    );
  }
  return { send, transaction };
}

const over = (db, sendOn, transaction = 'transaction') => ({
  send: sendOn(db),
  transaction: (work) => db[transaction]((tx) => work(sendOn(tx))),
});

export const libraries = {
  Sequelize({ url }) {
    const db = joined(newSequelize(url));
    return over(db, (on) => (sql, bind) => db.query(sql, { bind, transaction: on === db ? undefined : on }));
  },
  Knex: ({ url }) =>
    over(joined(newKnex(url)), (on) => (sql, values) => on.raw(sql.replace(/\$\d/g, '?'), values ?? [])),
  'pg-promise': ({ url }) => over(joined(newPgPromise(url)), (on) => (sql, values) => on.multi(sql, values), 'tx'),
  async TypeORM({ url }) {
    const source = await new DataSource({ type: 'postgres', url }).initialize();
    onTestFinished(() => source.destroy());
    return over(joined(source), (on) => (sql, values) => on.query(sql, values));
  },
  'a second pool'({ connect }) {
    const pool = joined(connect());
    async function transaction(work) {
      const connection = await pool.connect();
      await overConnection(connection)
        .transaction(work)
        .finally(() => connection.release());
    }
    return { send: overConnection(pool).send, transaction };
  },
};

/** Creates `put`, which makes a setting that the caller's SQL does not show. */
export const createPut = `CREATE FUNCTION public.put(name text, value text, is_local bool) RETURNS text
  LANGUAGE sql AS 'SELECT set_config(name, value, is_local)'`;
