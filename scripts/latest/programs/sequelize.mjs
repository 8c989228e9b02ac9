import { joined } from 'sendonce';
import { DataTypes, Sequelize } from 'sequelize';
import { expectOneEffect, pool, url } from './one-effect.mjs';

// Sequelize's connections are in UTC, and the client's must match.
pool.options.options = '-c timezone=UTC';
const db = joined(new Sequelize(url, { logging: false }));
const Invoice = db.define('invoice', { id: { type: DataTypes.TEXT, primaryKey: true } }, { timestamps: false });
await expectOneEffect((id, publish) =>
  db.transaction(async (transaction) => {
    await Invoice.create({ id }, { transaction });
    await publish(transaction);
  }),
);
