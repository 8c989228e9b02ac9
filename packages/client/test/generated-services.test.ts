/** Generated service code. Kysely and Prisma are in generated-services.long.test.ts. */
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { DataSource } from 'typeorm';
import { describe, onTestFinished } from 'vitest';
import { joined } from '../src/index.ts';
import { useDatabases } from './databases.testkit.ts';
import { itRunsServiceCode } from './generated-services-suite.testkit.ts';

const newDatabase = useDatabases();

const orms = {
  Drizzle({ db, sendonce }) {
    const of = (on) => ({
      async query(text, values = []) {
        const chunks = text.split(/\$(\d)/).map((part, at) => (at % 2 ? sql`${values[part - 1]}` : sql.raw(part)));
        return (await on.execute(sql.join(chunks))).rows;
      },
      transaction: (isolationLevel, work) => on.transaction((tx) => work(of(tx)), isolationLevel && { isolationLevel }),
      savepoint: (work) => on.transaction((tx) => work(of(tx))),
      publish: (event) => sendonce.publish(event, { transaction: on }),
    });
    return of(drizzle({ client: db }));
  },
  async TypeORM({ url, sendonce }) {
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
};

describe.each([
  ['Drizzle', 'bare pool'],
  ['TypeORM', 'callback'],
  ['sendonce.transaction', 'sendonce'],
])('D3: with %s, a handler', (name, kind) => itRunsServiceCode(newDatabase, kind, orms[name]));
