/** The tests of `joined` with Drizzle and Kysely, for their oldest and newest versions. */
import { setImmediate } from 'node:timers/promises';
import { PGlite } from '@electric-sql/pglite';
import { joined, outside } from '@sendonce/client';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { withReplicas } from 'drizzle-orm/pg-core';
import { CamelCasePlugin, CompiledQuery, Kysely, PostgresDialect } from 'kysely';
import { Client } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { deadLettersIn, itJoins, legsTable, once, startService } from './joined.testkit.ts';
import { itMarksCallbacks } from './joined-callbacks.testkit.ts';
import {
  newKysely,
  openDrizzle,
  openDrizzleOnJoinedPool,
  openKysely,
  openKyselyOnJoinedPool,
  usingDrizzle,
  usingKysely,
} from './joined-orms.testkit.ts';

export function describeQueryBuilders(newDatabase) {
  describe.each([
    ['Drizzle', openDrizzle, openDrizzleOnJoinedPool],
    ['Kysely', openKysely, openKyselyOnJoinedPool],
  ])('%s', (_, open, openOnJoinedPool) => {
    itJoins(newDatabase, open);
    itMarksCallbacks(newDatabase, open);
    itJoinsOnPglite(newDatabase, open);
    describe('on a joined pool alone', () => {
      itJoins(newDatabase, openOnJoinedPool);
      itFailsForEventOfUnknownOrigin(newDatabase, open, openOnJoinedPool);
    });
  });
  describe('a Drizzle database', () => itJoinsEachDrizzle(newDatabase));
  describe('a Kysely instance', () => itJoinsEachKysely(newDatabase));
}

function itJoinsOnPglite(newDatabase, open) {
  it('joins on PGlite, and opens no connection', async () => {
    const [pool, postgres] = [(await newDatabase()).connect(), new PGlite()];
    onTestFinished(() => postgres.close());
    await postgres.exec(legsTable);
    const { sendonce } = await start({ postgres });
    const { add, transaction } = open({ pool }, joined);
    await sendonce.transaction(() => transaction((tx) => add('a', '1', tx)).then(() => add('a', '2')));
    expect([(await postgres.query('TABLE legs')).rows.length, pool.totalCount]).toEqual([2, 0]);
  });
}

function itFailsForEventOfUnknownOrigin(newDatabase, open, openOnJoinedPool) {
  it('fails if a transaction rolls back that may have published an event after other I/O', async () => {
    const { handle, transaction, kafka, pool } = await startService(newDatabase, openOnJoinedPool);
    // Joining another object of the same library changes nothing for this one.
    open({ pool }, joined);
    await handle(
      'a',
      async (_, { publish }) => {
        const declined = transaction(async () => {
          await setImmediate();
          await publish({ topic: 'invoices', value: 'inside' });
          throw new Error('declined');
        });
        await expect(declined).rejects.toThrow('declined');
      },
      once,
    );
    expect([kafka.records('invoices'), deadLettersIn(kafka)]).toEqual([
      [],
      [expect.stringContaining('pass { transaction }')],
    ]);
  });
}

function itJoinsEachDrizzle(newDatabase) {
  function openFromUrl({ url }, wrap) {
    const db = wrap(drizzle(url));
    onTestFinished(() => db.$client.end());
    return { ...usingDrizzle(db), postgres: db.$client };
  }
  describe('from a URL, whose $client the client uses', () => itJoins(newDatabase, openFromUrl));

  describe('that is joined twice, on a joined pool', () =>
    itMarksCallbacks(newDatabase, ({ pool }) => usingDrizzle(joined(joined(drizzle({ client: joined(pool) }))))));

  it('joins its $client, and keeps a wrapper that the application has put on a joined pool', async () => {
    const { sendonce, db, pool, legs } = await startService(newDatabase, openDrizzle);
    const client = joined(pool);
    const query = vi.spyOn(client, 'query');
    const seen = await sendonce.transaction(async () => {
      await db.$client.query("INSERT INTO legs VALUES ('a', '1')");
      await joined(drizzle({ client })).execute(sql`SELECT 1`);
      return legs();
    });
    expect([seen, await legs(), query.mock.calls.length]).toEqual([[], ['a1'], 1]);
  });

  it('reads its own writes although it has a replica, or says how to join the replica', async () => {
    const { sendonce, connect, warnings } = await startService(newDatabase, openDrizzle);
    const replicated = (wrap) =>
      withReplicas(wrap(drizzle({ client: connect() })), [wrap(drizzle({ client: connect() }))]);
    const readsOwnWrite = (db, leg) =>
      sendonce.transaction(async () => {
        await usingDrizzle(db).add('a', leg);
        return db.select({ leg: sql`leg` }).from(sql`legs`).where(sql`leg = ${leg}`);
      });
    expect(await readsOwnWrite(replicated(joined), '1')).toEqual([{ leg: '1' }]);
    const whole = replicated((same) => same);
    if ('$replicas' in whole) expect(await readsOwnWrite(joined(whole), '2')).toEqual([{ leg: '2' }]);
    else expect(() => joined(whole)).toThrow('withReplicas(joined(primary), [joined(replica)])');
    expect(warnings()).toEqual([]);
  });

  it('is refused on a single connection, and so is its transaction', async () => {
    const { db, url } = await startService(newDatabase, openDrizzle);
    expect(() => joined(drizzle({ client: new Client(url) }))).toThrow('on a Pool');
    await expect(db.transaction(joined)).rejects.toThrow('not one of its transactions');
  });
}

function itJoinsEachKysely(newDatabase) {
  class Database extends Kysely {}
  const setTenant = (connection) => connection.executeQuery(CompiledQuery.raw("SET app.tenant = 'north'"));
  const through = (db, transaction) => ({ ...usingKysely(db), transaction });
  describe.each(
    Object.entries({
      'with a plugin and a schema': (db) =>
        usingKysely(joined(db).withPlugin(new CamelCasePlugin()).withSchema('public')),
      'that was copied before it was joined twice'(db) {
        const copy = db.withSchema('public');
        joined(joined(db));
        return usingKysely(copy);
      },
      'with an isolation level': (db) =>
        through(joined(db), (work) => db.transaction().setIsolationLevel('read committed').execute(work)),
      'on a connection that it has reserved': (db) =>
        through(joined(db), (work) => db.connection().execute((reserved) => reserved.transaction().execute(work))),
      'whose hooks send SQL before BEGIN': (_, pool) =>
        usingKysely(joined(newKysely(pool, { onCreateConnection: setTenant, onReserveConnection: setTenant }))),
      'of a subclass, with a function for its pool': (_, pool) =>
        usingKysely(
          joined(new Database({ dialect: new PostgresDialect({ pool: async () => pool }) })).withoutPlugins(),
        ),
    }),
  )('%s', (_, open) => itMarksCallbacks(newDatabase, ({ pool }) => open(newKysely(joined(pool)), joined(pool))));

  it('on a plain pool is refused in a transaction, and works outside it', async () => {
    const open = ({ pool }) => usingKysely(joined(newKysely(pool)));
    const { sendonce, db, add, transaction, legs } = await startService(newDatabase, open);
    const writes = [() => add('a', '1'), () => add('a', '2', db.withSchema('public')), () => transaction(() => {})];
    for (const write of writes)
      await expect(sendonce.transaction(write)).rejects.toThrow('new PostgresDialect({ pool: joined(pool) })');
    await sendonce.transaction(() => outside(() => add('b', '1')));
    await add('b', '2');
    expect(await legs()).toEqual(['b1', 'b2']);
  });

  it('is refused if it is a transaction', async () => {
    const { transaction } = await startService(newDatabase, openKysely);
    await expect(transaction(joined)).rejects.toThrow('not one of its transactions');
  });
}
