/** Uses of Sequelize, pg-promise and Knex that must give a handler the plain library's result. Each gets what `open…` has returned. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { outside } from '@sendonce/client';
import QueryStream from 'pg-query-stream';
import { DataTypes, Deferrable, Sequelize } from 'sequelize';

export const moodType = "CREATE TYPE mood AS ENUM ('good', 'bad')";
export const selectTypes = `SELECT date '2026-01-02' AS day, timestamptz '2026-01-02 03:04Z' AS at, 5::int8 AS big, int4range(1, 3) AS range,
  '{good}'::mood[] AS moods, '{"a": 1}'::jsonb AS json, 'ab'::bytea AS bytes, 1.50 AS amount`;

const decline = () => Promise.reject(new Error('declined'));
const kindOf = (error) => [error.name, error.code];

async function unmanaged(begin, add) {
  for (const end of ['commit', 'rollback']) {
    const transaction = await begin();
    await add('a', end, transaction);
    await transaction[end]();
  }
}

const common = {
  'types in the first query': ({ select }) => select(selectTypes),
  'an SQL error in a transaction': ({ add, transaction }) =>
    add('a', '1').then(() => transaction((tx) => add('a', '1', tx)).catch(kindOf)),
  'a read without the transaction that awaits it': ({ add, has, transaction }) =>
    transaction((tx) => add('a', '1', tx).then(() => has('b', '1'))),
  'more parallel queries than the pool has connections': async ({ add }) =>
    void (await Promise.all(Array.from({ length: 30 }, (_, leg) => add('a', `${leg}`)))),
};

export const sequelizeUses = {
  ...common,
  'unmanaged transactions': ({ db, add }) => unmanaged(() => db.transaction(), add),
  async 'parallel findOrCreate'({ Leg }) {
    const found = await Promise.all([...'112'].map((leg) => Leg.findOrCreate({ where: { run: 'a', leg } })));
    return found.map(([, isNew]) => isNew).sort();
  },
  async 'bulk writes and upserts'({ Leg }) {
    await Leg.bulkCreate(
      [...'112'].map((leg) => ({ run: 'a', leg })),
      { ignoreDuplicates: true },
    );
    await Leg.upsert({ run: 'a', leg: '3' });
    return [await Leg.update({ run: 'b' }, { where: { leg: '1' } }), await Leg.destroy({ where: { leg: '2' } })];
  },
  async 'sync and associations'({ db }) {
    const Shop = db.define('shop', { tags: DataTypes.ARRAY(DataTypes.ENUM('new', 'old')) });
    const include = Shop.hasMany(db.define('sale', { day: DataTypes.DATEONLY }));
    await db.sync();
    await Shop.create({ tags: ['new'], sales: [{ day: '2026-01-02' }] }, { include });
    return (await Shop.findOne({ include })).toJSON();
  },
  'the options of a transaction, and a lock': ({ db, Leg, add }) =>
    db.transaction({ isolationLevel: 'SERIALIZABLE', deferrable: Deferrable.SET_DEFERRED }, async (transaction) => {
      await add('a', '1', transaction);
      const level = await db.query('SHOW transaction_isolation', { transaction, plain: true });
      return [level, await Leg.findAll({ transaction, lock: true, raw: true })];
    }),
  async 'transactions that useCLS passes on'({ db, add }) {
    const storage = new AsyncLocalStorage<Map<string, unknown>>();
    Sequelize.useCLS({
      run: (work) => storage.run(new Map(storage.getStore()), work),
      bind: AsyncLocalStorage.bind,
      get: (name) => storage.getStore()?.get(name),
      set: (name, value) => storage.getStore()?.set(name, value),
    });
    await Promise.allSettled([db.transaction(() => add('a', '1').then(decline)), db.transaction(() => add('a', '2'))]);
    Sequelize._cls = undefined;
  },
};

export const pgPromiseUses = {
  ...common,
  'tasks and batches': ({ db, add }) =>
    db.task((task) => task.txIf((tx) => tx.batch([add('a', '1', tx), tx.ctx.txLevel, task.ctx.inTransaction]))),
  'several statements': ({ db }) => db.multi("INSERT INTO legs VALUES ('a', '1'); TABLE legs"),
  async 'a prepared statement that is also used outside'({ db }) {
    const statement = new db.$config.pgp.PreparedStatement({ name: 'twice', text: 'SELECT 2 * $1 AS n', values: [2] });
    return [await outside(() => db.one(statement)), await db.one(statement), await db.one(statement, [3])];
  },
  async 'a shared connection'({ db, add }) {
    const connection = await db.connect();
    await add('a', '1', connection).finally(() => connection.done());
  },
  async 'parsers on its own copy of pg'({ db }) {
    const { types } = db.$config.pgp.pg;
    const before = types.getTypeParser(20);
    types.setTypeParser(20, BigInt);
    return db.one('SELECT 5::int8').finally(() => types.setTypeParser(20, before));
  },
  async 'a stream'({ db, add }) {
    const rows = [];
    await add('a', '1');
    await db.stream(new QueryStream('TABLE legs'), (stream) => stream.on('data', (row) => rows.push(row)));
    return rows;
  },
};

export const knexUses = {
  ...common,
  'unmanaged transactions': ({ db, add }) => unmanaged(() => db.transaction(), add),
  'transactions that leave their callback, as in Objection': ({ db, add }) =>
    unmanaged(() => new Promise((resolve) => db.transaction(resolve).catch(() => {})), add),
  'a copy with user parameters': async ({ db, add }) => void (await add('a', '1', db.withUserParams({ user: 1 }))),
  batchInsert: ({ db }) =>
    db
      .batchInsert(
        'legs',
        [...'123'].map((leg) => ({ run: 'a', leg })),
        2,
      )
      .returning('leg'),
  'a stream': ({ db, add }) => add('a', '1').then(() => db('legs').stream().toArray()),
};
